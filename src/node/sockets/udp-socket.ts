import { DgramAsPromised, type SocketAsPromised } from 'dgram-as-promised'
import { NOTHING } from '../../base/async.js'
import { type Family, type InterfaceAddress, scoped, zoneOf } from '../addresses/interfaces.js'
import { RUNTIME } from '../process/runtime.js'
import { type Libc, NativeSocket } from './native-socket.js'
import { handleOf, SocketWatcher } from './socket-watcher.js'

/*
 * dgram-as-promised creates, binds, configures and closes the sockets. Datagrams go through its `.socket`, because of
 * these faults in the library:
 * - recv() and the iterator lose datagrams that arrive while the caller awaits something else.
 * - A stored error rejects the next call, whichever that is. So each socket has its own error listener, and after an
 *   error only close() is called.
 * - getSendBufferSize() calls itself without end, and destroy() closes nothing.
 */

/** Room for a few trains. */
const SEND_BUFFER_BYTES = 4 << 20
const BUFFER_BYTES_MIN = 1 << 16
/** Deno does not pass a buffer's size to the system. Instead, it allocates that many bytes for every datagram. */
export const CAN_SIZE_BUFFERS: boolean = RUNTIME !== 'deno'

export interface SocketPlan {
  readonly at: InterfaceAddress
  /** The address that the socket is bound to: the interface's or the group's. */
  readonly address: string
  readonly port: number
  /** Whether other processes may bind the same address and port. */
  readonly shared: boolean
  readonly receiveBufferBytes: number
  readonly libc: Libc | undefined
}

/** A bound UDP socket. `native` is undefined without FFI. */
export interface UdpSocket {
  readonly promised: SocketAsPromised
  readonly native: NativeSocket | undefined
  /** Undefined: only dgram can read this socket. Otherwise dgram does not, until `readByDgram` is called. */
  readonly watcher: SocketWatcher | undefined
  readByDgram(): void
  close(): Promise<void>
}

export async function openSocket(plan: SocketPlan): Promise<UdpSocket> {
  const promised = create(plan.at.family, plan.shared)
  try {
    if (!plan.libc) {
      await promised.bind({ address: plan.address, port: plan.port, exclusive: true })
      if (CAN_SIZE_BUFFERS) {
        requestBuffer(plan.receiveBufferBytes, bytes => promised.setRecvBufferSize(bytes))
        requestBuffer(SEND_BUFFER_BYTES, bytes => promised.setSendBufferSize(bytes))
      }
      return readByDgram(promised, undefined)
    }
    const native = new NativeSocket(plan.libc, plan.at.family)
    try {
      if (plan.shared) native.shareAddress()
      native.setBuffers(plan.receiveBufferBytes, SEND_BUFFER_BYTES)
      native.onlyOwnGroups(plan.at.family)
      native.ignorePathMtu(plan.at.family)
      native.bind({ family: plan.at.family, address: plan.address, port: plan.port, scopeId: plan.at.scopeId })
    } catch (error) {
      native.abandon()
      throw error
    }
    await promised.bind({ fd: native.fd, exclusive: true })
    return (await watched(promised, native, plan.at.family)) ?? readByDgram(promised, native)
  } catch (error) {
    await promised.close()
    throw error
  }
}

function readByDgram(promised: SocketAsPromised, native: NativeSocket | undefined): UdpSocket {
  return {
    promised,
    native,
    watcher: undefined,
    readByDgram: () => {},
    close: async () => void (await promised.close()),
  }
}

/** Takes the reading from dgram. Undefined if the system or the runtime does not allow that. */
async function watched(
  promised: SocketAsPromised,
  native: NativeSocket,
  family: Family,
): Promise<UdpSocket | undefined> {
  const handle = handleOf(promised.socket)
  const fd = handle && native.libc.recvmmsg ? native.duplicate() : -1
  if (handle === undefined || fd < 0) return undefined
  const owner = create(family, false)
  try {
    await owner.bind({ fd, exclusive: true })
  } catch {
    native.libc.close(fd)
    await new Promise<void>(resolve => owner.socket.close(resolve))
    return undefined
  }
  handleOf(owner.socket)!.recvStop()
  handle.recvStop()
  const watcher = new SocketWatcher(native.libc, fd)
  const close = async (): Promise<void> => {
    watcher.close()
    await Promise.all([promised.close(), owner.close()])
  }
  return { promised, native, watcher, readByDgram: () => void handle.recvStart(), close }
}

/** Linux grants a smaller buffer by itself. macOS before 14.4 and the BSDs refuse one above their limit. */
function requestBuffer(bytes: number, set: (bytes: number) => unknown): void {
  try {
    set(bytes)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SOCKET_BUFFER_SIZE' || bytes <= BUFFER_BYTES_MIN) throw error
    requestBuffer(Math.floor(bytes * 0.75), set)
  }
}

/** Makes the send buffer just large enough for a train. Returns a function that restores it. */
export function shrinkSendBuffer({ promised: { socket }, native }: UdpSocket): () => void {
  if (!CAN_SIZE_BUFFERS) return NOTHING
  const reportedBytes = socket.getSendBufferSize()
  socket.setSendBufferSize(BUFFER_BYTES_MIN)
  // Linux reports twice the size that was set.
  if (native) return () => native.setSendBuffer(reportedBytes / 2)
  return () => requestBuffer(SEND_BUFFER_BYTES, bytes => socket.setSendBufferSize(bytes))
}

/** Whether a socket could be bound to this endpoint of this host just now. */
export async function isFree(family: Family, address: string, port: number): Promise<boolean> {
  const promised = create(family, false)
  try {
    await promised.bind({ address, port, exclusive: true })
    return true
  } catch {
    return false
  } finally {
    await new Promise<void>(resolve => promised.socket.close(resolve))
  }
}

/** Fails if the system has no route to the group. Connecting a UDP socket looks up the route and sends nothing. */
export async function checkRoute(at: InterfaceAddress, group: string, port: number, outgoing: string): Promise<void> {
  const promised = create(at.family, false)
  try {
    await promised.bind({ address: outgoing, port: 0, exclusive: true })
    promised.setMulticastInterface(multicastInterface(at))
    await new Promise<void>((resolve, reject) => {
      // Node passes an error to this callback, though @types/node does not declare it.
      const connected = (error?: Error) => (error ? reject(error) : resolve())
      promised.socket.connect(port, group, connected)
    })
  } finally {
    await promised.close()
  }
}

/** libuv takes a socket that it has not created for one of IPv4, so dgram could not set the TTL of IPv6 there. */
export function setMulticastTtl({ promised, native }: UdpSocket, at: InterfaceAddress, ttl: number): void {
  if (native) native.setMulticastTtl(at.family, ttl)
  else promised.setMulticastTTL(ttl)
}

/** The address to which a socket is bound that receives the group. Windows cannot bind a multicast address. */
export function bindingOf(group: string, at: InterfaceAddress): string {
  if (process.platform !== 'win32') return scoped(group, at)
  return at.family === 6 ? '::' : '0.0.0.0'
}

/** The interface in the form that Node's multicast calls expect. */
export function multicastInterface(at: InterfaceAddress): string {
  return at.family === 6 ? `::%${zoneOf(at)}` : at.address
}

function create(family: Family, reuseAddr: boolean): SocketAsPromised {
  const promised = DgramAsPromised.createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    reuseAddr,
    ipv6Only: family === 6,
    // All addresses are numeric here. Node's own lookup would delay each send to a later tick.
    lookup: (address, _options, done) => done(null, address, family),
  })
  // An 'error' event without a listener would end the process. bind() has its own listener and rejects.
  promised.socket.on('error', () => {})
  return promised
}
