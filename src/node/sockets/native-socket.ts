import { getSystemErrorName } from 'node:util'
import { attempt } from '../../base/errors.js'
import type { Family } from '../addresses/interfaces.js'
import { loadKoffi } from '../process/koffi.js'

/*
 * Node has no calls for some socket options, so the socket is created and configured by FFI. dgram then takes over its
 * descriptor (`bind({ fd })`) and closes it at the end.
 */
const SOL_SOCKET = 1
const SO_REUSEADDR = 2
const SO_SNDBUF = 7
const SO_RCVBUF = 8
const SO_ATTACH_FILTER = 26
const SO_SNDBUFFORCE = 32
const SO_RCVBUFFORCE = 33
const SO_TIMESTAMPNS = 35
const SO_MEMINFO = 55
const IPPROTO_IP = 0
const IP_MULTICAST_TTL = 33
const IP_MULTICAST_ALL = 49
const IPPROTO_IPV6 = 41
const IPV6_MULTICAST_HOPS = 18
const IPV6_V6ONLY = 26
const IPV6_MULTICAST_ALL = 29
const IPV6_PKTINFO = 50
/** An address, and the index of an interface. */
const PKTINFO_BYTES = 20
const SOL_UDP = 17
const UDP_SEGMENT = 103
const UDP_GRO = 104
const IP_MTU_DISCOVER = 10
const IPV6_MTU_DISCOVER = 23
const PMTUDISC_OMIT = 5
const F_DUPFD_CLOEXEC = 1030
const SIOCGIFMTU = 0x8921
/** `ifreq` has the name of an interface, and then the value that a call asks for. */
const IFNAMSIZ = 16
const IFREQ_BYTES = 40
const AF_INET = 2
const AF_INET6 = 10
export const MSG_DONTWAIT = 0x40
export const SOCK_DGRAM_CLOEXEC_NONBLOCK = 2 | 0o2000000 | 0o4000
/** SO_MEMINFO returns an array of 32-bit words: the index of the drop count, and the length up to it. */
const MEMINFO_DROPS = 8
const MEMINFO_WORDS = 9

/** A descriptor that libuv watches. */
export interface PollHandle {
  start(events: { readonly readable: boolean }, ready: (status: number) => void): void
  stop(): void
  close(): void
}

export interface Libc {
  socket(domain: number, type: number, protocol: number): number
  bind(fd: number, address: Uint8Array, length: number): number
  setsockopt(fd: number, level: number, name: number, value: Uint8Array, length: number): number
  getsockopt(fd: number, level: number, name: number, value: Uint8Array, length: Uint8Array): number
  close(fd: number): number
  fcntl(fd: number, command: number, value: number): number
  /** koffi calls this interface unstable, so its version is pinned. */
  watch(fd: number, ...how: Parameters<PollHandle['start']>): PollHandle
  /** Pointers are numbers here, so that a call allocates no object. */
  recvfrom(fd: number, bytes: number, length: number, flags: number, from: number, fromLength: number): number
  /** These two are undefined if the C library lacks them. */
  recvmmsg: ((fd: number, headers: number, count: number, flags: number, timeout: number) => number) | undefined
  sendmmsg: ((fd: number, headers: number, count: number, flags: number) => number) | undefined
  sendto(fd: number, bytes: number, length: number, flags: number, to: number, toLength: number): number
  ioctl(fd: number, request: number, value: number): number
  clock_gettime(clock: number, time: number): number
  inet_pton(family: number, text: string, bytes: Uint8Array): number
  readonly pointerBytes: number
  errno(): number
  /** The address of `bytes` in memory. The caller must keep a reference to them for as long as it uses the address. */
  addressOf(bytes: Uint8Array): number
}

/** The address of a socket. */
export interface NativeAddress {
  readonly family: Family
  readonly address: string
  readonly port: number
  /** Index of the interface, for IPv6. */
  readonly scopeId: number
}

let loading: Promise<Libc | undefined> | undefined

/** Loads the C library; undefined if koffi is unavailable, or if this system's constants differ from those above. */
export function loadNative(): Promise<Libc | undefined> {
  loading ??= load()
  return loading
}

async function load(): Promise<Libc | undefined> {
  // The constants above are the same on all other architectures of Linux.
  if (process.platform !== 'linux' || /mips|ppc|sparc/.test(process.arch)) return undefined
  try {
    const koffi = await loadKoffi()
    const lib = koffi.load(null)
    return {
      socket: lib.func('int socket(int, int, int)'),
      bind: lib.func('int bind(int, const void *, unsigned int)'),
      setsockopt: lib.func('int setsockopt(int, int, int, const void *, unsigned int)'),
      getsockopt: lib.func('int getsockopt(int, int, int, void *, void *)'),
      close: lib.func('int close(int)'),
      fcntl: lib.func('int fcntl(int, int, long)'),
      // koffi's declaration omits the status, which is the first argument of the callback.
      watch: koffi.node.poll as never,
      recvmmsg: attempt(() => lib.func('int recvmmsg(int, uintptr_t, unsigned int, int, uintptr_t)')),
      sendmmsg: attempt(() => lib.func('int sendmmsg(int, uintptr_t, unsigned int, int)')),
      recvfrom: lib.func('intptr_t recvfrom(int, uintptr_t, size_t, int, uintptr_t, uintptr_t)'),
      sendto: lib.func('intptr_t sendto(int, uintptr_t, size_t, int, uintptr_t, unsigned int)'),
      ioctl: lib.func('int ioctl(int, unsigned long, uintptr_t)'),
      clock_gettime: lib.func('int clock_gettime(int, uintptr_t)'),
      inet_pton: lib.func('int inet_pton(int, const char *, void *)'),
      pointerBytes: koffi.sizeof('void *'),
      errno: () => koffi.errno(),
      addressOf: bytes => Number(koffi.address(bytes)),
    }
  } catch {
    return undefined // tutti works without koffi, but slower
  }
}

/** A UDP socket created by FFI. Call `abandon` to close it if dgram has not taken over `fd`. */
export class NativeSocket {
  readonly fd: number
  readonly libc: Libc

  constructor(libc: Libc, family: Family) {
    this.libc = libc
    this.fd = libc.socket(addressFamily(family), SOCK_DGRAM_CLOEXEC_NONBLOCK, 0)
    if (this.fd < 0) throw this.#failure('socket')
    if (family === 6) this.#set(IPPROTO_IPV6, IPV6_V6ONLY, 1)
  }

  abandon(): void {
    this.libc.close(this.fd)
  }

  shareAddress(): void {
    this.#set(SOL_SOCKET, SO_REUSEADDR, 1)
  }

  bind(to: NativeAddress): void {
    const address = sockaddr(this.libc, to)
    if (this.libc.bind(this.fd, address, address.length) !== 0) throw this.#failure('bind')
  }

  /** Linux doubles these sizes, because it counts its own overhead against them. */
  setBuffers(receiveBytes: number, sendBytes: number): void {
    if (!this.#set(SOL_SOCKET, SO_RCVBUFFORCE, receiveBytes)) this.#set(SOL_SOCKET, SO_RCVBUF, receiveBytes)
    this.setSendBuffer(sendBytes)
  }

  setSendBuffer(bytes: number): void {
    if (!this.#set(SOL_SOCKET, SO_SNDBUFFORCE, bytes)) this.#set(SOL_SOCKET, SO_SNDBUF, bytes)
  }

  /** Without this, the socket also receives from groups that other sockets of this host joined. */
  onlyOwnGroups(family: Family): void {
    if (family === 6) this.#set(IPPROTO_IPV6, IPV6_MULTICAST_ALL, 0)
    else this.#set(IPPROTO_IP, IP_MULTICAST_ALL, 0)
  }

  setMulticastTtl(family: Family, ttl: number): void {
    const isSet =
      family === 6 ? this.#set(IPPROTO_IPV6, IPV6_MULTICAST_HOPS, ttl) : this.#set(IPPROTO_IP, IP_MULTICAST_TTL, ttl)
    if (!isSet) throw this.#failure('setsockopt')
  }

  /**
   * Makes the system fragment only packets that exceed the MTU of the interface, and ignore the MTU of a path. One
   * forged ICMP message could otherwise end the trains to a member.
   */
  ignorePathMtu(family: Family): void {
    if (family === 6) this.#set(IPPROTO_IPV6, IPV6_MTU_DISCOVER, PMTUDISC_OMIT)
    else this.#set(IPPROTO_IP, IP_MTU_DISCOVER, PMTUDISC_OMIT)
  }

  /** The MTU of a device in this socket's network namespace; undefined if there is no such device. */
  mtuOf(device: string): number | undefined {
    const request = Buffer.from(new ArrayBuffer(IFREQ_BYTES))
    request.write(device, 0, IFNAMSIZ - 1)
    if (this.libc.ioctl(this.fd, SIOCGIFMTU, this.libc.addressOf(request)) !== 0) return undefined
    return new Int32Array(request.buffer, IFNAMSIZ, 1)[0]
  }

  /** Like `cutSends`, but reads the option back, because a sandbox such as gVisor may accept it and ignore it. */
  beginCutting(bytes: number): boolean {
    return this.cutSends(bytes) && this.#get(SOL_UDP, UDP_SEGMENT, 1)?.[0] === bytes
  }

  /** Makes the system cut each larger send into datagrams of `bytes`; 0 turns that off. Returns whether it can. */
  cutSends(bytes: number): boolean {
    return this.#set(SOL_UDP, UDP_SEGMENT, bytes)
  }

  /** Makes the system join received packets into trains. Returns whether it can. */
  joinReceived(): boolean {
    return this.#set(SOL_UDP, UDP_GRO, 1)
  }

  /** Makes the system note when each datagram arrives. It then stamps every packet of the host, as for `tcpdump`. */
  stampArrivals(): void {
    this.#set(SOL_SOCKET, SO_TIMESTAMPNS, 1)
  }

  /** Returns a second descriptor of this socket, or -1. */
  duplicate(): number {
    return this.libc.fcntl(this.fd, F_DUPFD_CLOEXEC, 0)
  }

  /** Makes the system drop datagrams from `sender` before it copies them to this process. Returns whether it can. */
  dropFrom(sender: NativeAddress): boolean {
    const program = filterOut(sender.family, binary(this.libc, sender), sender.port)
    const descriptor = sockFprog(program.length / 8, this.libc.addressOf(program), this.libc.pointerBytes)
    return this.libc.setsockopt(this.fd, SOL_SOCKET, SO_ATTACH_FILTER, descriptor, descriptor.length) === 0
  }

  /** Number of datagrams that the system dropped at this socket: because the buffer was full, or by the filter. */
  drops(): number {
    return this.#get(SOL_SOCKET, SO_MEMINFO, MEMINFO_WORDS)?.[MEMINFO_DROPS] ?? 0
  }

  #get(level: number, name: number, count: number): Uint32Array | undefined {
    const words = new Uint32Array(count)
    const length = new Uint8Array(new Uint32Array([words.byteLength]).buffer)
    return this.libc.getsockopt(this.fd, level, name, new Uint8Array(words.buffer), length) === 0 ? words : undefined
  }

  #set(level: number, name: number, value: number): boolean {
    const bytes = new Uint8Array(new Int32Array([value]).buffer)
    return this.libc.setsockopt(this.fd, level, name, bytes, bytes.length) === 0
  }

  #failure(syscall: string): Error {
    const errno = this.libc.errno()
    const code = getSystemErrorName(-errno)
    return Object.assign(new Error(`${syscall} ${code}`), { errno: -errno, code, syscall })
  }
}

export const LITTLE = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1

/** The structure that describes a filter: a 16-bit count of instructions, and an aligned pointer to them. */
export function sockFprog(instructions: number, pointer: number, pointerBytes: number): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * pointerBytes))
  view.setUint16(0, instructions, LITTLE)
  if (pointerBytes === 4) view.setUint32(4, pointer, LITTLE)
  else view.setBigUint64(8, BigInt(pointer), LITTLE)
  return new Uint8Array(view.buffer)
}

/** A socket address in the system's binary form. */
export function sockaddr(libc: Libc, to: NativeAddress): Uint8Array {
  const out = new Uint8Array(to.family === 6 ? 28 : 16)
  const view = new DataView(out.buffer)
  view.setUint16(0, addressFamily(to.family), LITTLE)
  view.setUint16(2, to.port)
  out.set(binary(libc, to), to.family === 6 ? 8 : 4)
  if (to.family === 6) view.setUint32(24, to.scopeId, LITTLE)
  return out
}

/** A control message that names the IPv6 source of a datagram. The send then fails unless the host has that address. */
export function sourceControl(libc: Libc, address: string): Uint8Array {
  const { pointerBytes } = libc
  const out = new Uint8Array(new ArrayBuffer(pointerBytes + 8 + PKTINFO_BYTES))
  const view = new DataView(out.buffer)
  view.setUint32(LITTLE ? 0 : pointerBytes - 4, out.length, LITTLE)
  view.setInt32(pointerBytes, IPPROTO_IPV6, LITTLE)
  view.setInt32(pointerBytes + 4, IPV6_PKTINFO, LITTLE)
  out.set(binary(libc, { family: 6, address }), pointerBytes + 8)
  return out
}

export const addressFamily = (family: Family): number => (family === 6 ? AF_INET6 : AF_INET)

/** An IP address in binary form. */
export function binary(libc: Libc, { family, address }: Pick<NativeAddress, 'family' | 'address'>): Uint8Array {
  const bytes = new Uint8Array(family === 6 ? 16 : 4)
  libc.inet_pton(addressFamily(family), address.replace(/%.*$/, ''), bytes)
  return bytes
}

/**
 * A classic BPF program that drops all datagrams from this source port and address, and accepts all others. Offsets
 * count from the UDP header; those that include NETWORK count from the IP header.
 */
function filterOut(family: Family, bytes: Uint8Array, port: number): Uint8Array {
  const NETWORK = 0xfff00000
  const LOAD_U16 = 0x28
  const LOAD_U32 = 0x20
  const JUMP_EQUAL = 0x15
  const RETURN = 0x06
  const source = new DataView(bytes.buffer)
  const tests = [[LOAD_U16, 0, port]]
  for (let at = 0; at < bytes.length; at += 4) {
    tests.push([LOAD_U32, NETWORK + (family === 6 ? 8 : 12) + at, source.getUint32(at)])
  }
  const program = new Uint8Array((tests.length * 2 + 2) * 8)
  const view = new DataView(program.buffer)
  let at = 0
  const put = (code: number, otherwise: number, k: number) => {
    view.setUint16(at, code, LITTLE)
    program[at + 3] = otherwise
    view.setUint32(at + 4, k, LITTLE)
    at += 8
  }
  tests.forEach(([load, offset, value], i) => {
    put(load, 0, offset)
    put(JUMP_EQUAL, (tests.length - 1 - i) * 2 + 1, value)
  })
  put(RETURN, 0, 0)
  put(RETURN, 0, 0xffffffff)
  return program
}
