import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { isMainThread } from 'node:worker_threads'
import { optionError, TuttiError } from '../../base/errors.js'
import { readAddress } from '../../base/input/addresses.js'
import { asMs, asNumber, withTimeAdvice } from '../../base/input/quantities.js'
import type { Endpoint } from '../../base/types.js'
import { unknownKeyOf, unknownOption } from '../../base/unknown-options.js'
import { awaitCheck } from '../addresses/interface-choice.js'
import {
  defaultInterface,
  defaultRouteInterface,
  type Family,
  familyOfHost,
  type InterfaceAddress,
  interfaceAddresses,
  isSameAddress,
  withoutDuplicates,
} from '../addresses/interfaces.js'
import { ipv6OnlyInterface } from '../addresses/ipv6-watch.js'
import { RUNTIME } from '../process/runtime.js'
import { loadNative } from '../sockets/native-socket.js'
import { CAN_SIZE_BUFFERS } from '../sockets/udp-socket.js'
import { remedies } from './remedies.js'
import { openUdpNetwork, type UdpNetwork } from './udp-network.js'
import { checkUdpOptions } from './udp-options.js'

export interface ProbeOptions {
  /** Names or addresses of interfaces. Default: all addresses of this host, in the IP version that `join` uses. */
  readonly interfaces?: readonly string[]
  /** The multicast address to test, the same on every host. Default 239.255.84.84, or ff15::5454 for IPv6. */
  readonly address?: string
  readonly port?: number
  /** How long to listen on each interface. Default: 5,000 on the one that leads to other hosts, 1,000 on the rest. */
  readonly listenMs?: number
  /** @internal For `tutti probe`. Gets the findings so far, several times a second. */
  readonly progress?: (report: InterfaceReport) => void
}

export interface InterfaceReport {
  readonly interface: string
  readonly address: string
  readonly isDefaultRoute: boolean
  /** Whether a member that may span hosts uses this interface if it is given none. */
  readonly isChosen: boolean
  /** Whether a multicast from this host reaches another socket on it. */
  readonly multicast: boolean
  /** Endpoints of other probes whose multicasts arrived here, on this host and on others. */
  readonly heard: readonly Endpoint[]
  /**
   * Endpoints of other probes that received a multicast of this one, and whose answers, full-size unicast packets,
   * arrived here.
   */
  readonly answered: readonly Endpoint[]
  /** Whether one system call can send several packets (UDP segmentation offload). */
  readonly trainsCut: boolean
  /** Whether one system call can receive several packets (UDP generic receive offload). */
  readonly trainsJoined: boolean
  /** Whether one system call can read all packets that wait, even if they arrive one by one (recvmmsg). */
  readonly batchedReads: boolean
  /** State of rx-udp-gro-forwarding. It matters only on a veth device, and only with GRO switched on. */
  readonly groForwarding: 'on' | 'off' | 'unknown'
  readonly packetBytes: number
  readonly receiveBufferBytes: number
  /** Remedies, one sentence each; empty if everything works. */
  readonly advice: readonly string[]
}

export interface ProbeReport {
  readonly platform: string
  /** Whether tutti can use socket options that Node does not offer, through the package koffi. */
  readonly native: boolean
  readonly interfaces: readonly InterfaceReport[]
}

const GROUP = '239.255.84.84'
const GROUP6 = 'ff15::5454'
const PORT = 7475
const LISTEN_MS = 1000
/** Long enough to meet a probe that starts a few seconds later on another host. */
const MEET_MS = 5000
const SEND_EVERY_MS = 100
const MARK = Buffer.alloc(14, 'tutti probe 2 ')
const ANSWER = Buffer.alloc(14, 'tutti answer 2')
const ID_BYTES = 8
/** A multicast begins with the mark, the id of its probe, and the packet size of that probe in two bytes. */
const SIZE_AT = MARK.length + ID_BYTES
const HEAD_BYTES = SIZE_AT + 2
/**
 * An answer is at most this many times as long as the multicast, like the invitation that answers a request to join.
 */
const ANSWER_FACTOR_MAX = 8
const BUFFER_BYTES_LOW = 1 << 20

/**
 * Tests multicast on each interface and reports the remedy for each problem.
 * @throws TuttiError if an option is wrong
 */
export async function probe(given: ProbeOptions = {}): Promise<ProbeReport> {
  const options = checkProbeOptions(given)
  const native = (await loadNative()) !== undefined
  const all = addressesOf(options)
  const outward = all.filter(({ loopback }) => !loopback)
  const main = outward[(await Promise.all(outward.map(isChosen))).indexOf(true)] ?? outward[0]
  const reports: InterfaceReport[] = []
  // One after the other, because two interfaces on the same network would receive each other's packets.
  // The main one comes first, so that hosts with different numbers of interfaces listen there at the same time.
  for (const at of all.toSorted((a, b) => Number(b === main) - Number(a === main))) {
    const { listenMs = at === main ? MEET_MS : LISTEN_MS } = options
    reports[all.indexOf(at)] = await probeInterface(at, listenMs, options, native)
  }
  return {
    platform: `${process.platform} ${process.arch}, ${RUNTIME} ${process.versions[RUNTIME]}`,
    native,
    interfaces: reports,
  }
}

const KNOWN = new Set(['interfaces', 'address', 'port', 'listenMs'])

function checkProbeOptions(options: ProbeOptions): ProbeOptions {
  const { interfaces = [], progress } = options
  const address = typeof options.address === 'string' ? readAddress('address', options.address) : options.address
  const port = asNumber(options.port)
  const listenMs = asMs(options.listenMs)
  const unknown = unknownKeyOf({ ...options, progress: undefined }, KNOWN)
  if (unknown !== undefined) throw optionError(`${unknownOption(unknown, KNOWN)}.`)
  if (!Array.isArray(interfaces) || interfaces.some(each => typeof each !== 'string'))
    throw optionError('`interfaces` must be an array of names or addresses.')
  if (listenMs !== undefined && !(listenMs >= 0 && listenMs < 2 ** 31))
    throw optionError(withTimeAdvice(`\`listenMs\` must be a number from 0 to 2^31, not ${listenMs}.`, listenMs))
  checkUdpOptions({ address: address ?? GROUP, port: port ?? PORT })
  const named = options.interfaces?.map(each => readAddress('interfaces', each))
  return { interfaces: named, address, port, listenMs, progress }
}

function addressesOf({ interfaces, address }: ProbeOptions): InterfaceAddress[] {
  const family: Family = address === undefined ? familyOfHost() : address.includes(':') ? 6 : 4
  const all = interfaceAddresses().filter(each => each.family === family)
  if (!interfaces) return all
  return interfaces.map(wanted => {
    const found = withoutDuplicates(all).find(each => each.name === wanted) ?? all.find(each => each.address === wanted)
    // An unknown interface is not an exception: the report has the reason.
    return (
      found ?? {
        name: wanted,
        family,
        address: wanted,
        scopeId: 0,
        loopback: false,
        isMulticast: false,
        network: wanted,
      }
    )
  })
}

async function probeInterface(
  at: InterfaceAddress,
  listenMs: number,
  options: ProbeOptions,
  native: boolean,
): Promise<InterfaceReport> {
  const address = options.address ?? (at.family === 6 ? GROUP6 : GROUP)
  const settings = { interface: at.address, address, port: options.port ?? PORT }
  const found = {
    interface: at.name,
    address: at.address,
    isDefaultRoute: (await defaultRouteInterface(at.family)) === at.name,
    isChosen: await isChosen(at),
    groForwarding: at.loopback ? 'unknown' : await groForwarding(at.name),
  } as const
  await awaitCheck(at)
  const ports: UdpNetwork[] = []
  try {
    // Two ports, because a port does not receive its own multicasts.
    for (let i = 0; i < 2; i++) ports.push(await openUdpNetwork(settings))
    const reportOf = (seen: Seen): InterfaceReport => {
      const { packetBytes, receiveBufferBytes } = ports[0]
      const report = { ...found, ...seen, packetBytes, receiveBufferBytes }
      return { ...report, advice: adviceFor(report, at, native, options) }
    }
    return reportOf(await exchange(ports[0], ports[1], listenMs, seen => options.progress?.(reportOf(seen))))
  } catch (error) {
    const advice = [error instanceof TuttiError ? error.message : String(error)]
    const nothing = {
      multicast: false,
      heard: [],
      answered: [],
      trainsCut: false,
      trainsJoined: false,
      batchedReads: false,
    }
    return { ...found, ...nothing, packetBytes: 0, receiveBufferBytes: 0, advice }
  } finally {
    await Promise.all(ports.map(port => port.close()))
  }
}

async function isChosen(at: InterfaceAddress): Promise<boolean> {
  try {
    return isSameAddress(await defaultInterface(at.family), at)
  } catch {
    return false
  }
}

type Seen = Pick<InterfaceReport, 'multicast' | 'heard' | 'answered' | 'trainsCut' | 'trainsJoined' | 'batchedReads'>

/** Sends trains from one port at intervals and records the arrivals at the other. */
async function exchange(
  sender: UdpNetwork,
  listener: UdpNetwork,
  listenMs: number,
  progress: (seen: Seen) => void,
): Promise<Seen> {
  const id = randomBytes(ID_BYTES)
  const packet = Buffer.alloc(sender.packetBytes)
  MARK.copy(packet)
  id.copy(packet, MARK.length)
  packet.writeUInt16BE(packet.length, SIZE_AT)
  const train = Buffer.concat([packet, packet])
  const heard = new Map<string, Endpoint>()
  const answered = new Map<string, Endpoint>()
  let multicast = false
  let trainsJoined = false
  listen(listener, (received, from) => {
    if (received.length < HEAD_BYTES || !received.subarray(0, MARK.length).equals(MARK)) return
    if (received.subarray(MARK.length, MARK.length + ID_BYTES).equals(id)) {
      multicast = true
      trainsJoined ||= received.length > packet.length
      return
    }
    heard.set(`${from.address} ${from.port}`, from)
    // The two hosts would use the smaller one of their packet sizes.
    const theirs = Math.max(HEAD_BYTES, received.readUInt16BE(SIZE_AT))
    const answer = Buffer.alloc(Math.min(sender.packetBytes, theirs, ANSWER_FACTOR_MAX * received.length))
    ANSWER.copy(answer)
    received.copy(answer, MARK.length, MARK.length, MARK.length + ID_BYTES)
    sender.unicast(from, answer, 0, answer.length)
  })
  listen(sender, (received, from) => {
    const isAnswer = received.subarray(0, ANSWER.length).equals(ANSWER)
    const isOurs = received.subarray(ANSWER.length, ANSWER.length + ID_BYTES).equals(id)
    if (isAnswer && isOurs) answered.set(`${from.address} ${from.port}`, from)
  })
  const seen = (): Seen => ({
    multicast,
    heard: [...heard.values()],
    answered: [...answered.values()],
    trainsCut: sender.cutsTrains,
    trainsJoined,
    batchedReads: listener.readPath !== 'datagrams',
  })
  for (let waited = 0; waited < listenMs; waited += SEND_EVERY_MS) {
    sender.multicast(train, 0, train.length, packet.length)
    // Like a request to join, this packet passes a path that loses full-size ones.
    sender.multicast(packet, 0, Math.ceil(packet.length / ANSWER_FACTOR_MAX))
    await sleep(Math.min(SEND_EVERY_MS, listenMs - waited))
    progress(seen())
  }
  return seen()
}

function listen(port: UdpNetwork, receive: (bytes: Buffer, from: Endpoint) => void): void {
  port.start({
    datagram: (bytes, from) => receive(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), from),
    failed: () => {},
    refused: () => {},
    overflowed: () => {},
  })
}

function adviceFor(
  seen: Omit<InterfaceReport, 'advice'>,
  at: InterfaceAddress,
  native: boolean,
  options: ProbeOptions,
): string[] {
  const advice: string[] = []
  if (!seen.multicast) {
    advice.push(
      `Multicast packets do not arrive on ${at.name}: ${remedies().allowTraffic}, check ${remedies().showInterface(at.name)}, or use \`peers\`.`,
    )
  }
  const ipv6Only = seen.isChosen && at.family === 4 && options.address === undefined && ipv6OnlyInterface()
  if (ipv6Only) {
    advice.push(
      `${ipv6Only} reaches other hosts only by IPv6: probe with the address ${GROUP6}, ` +
        'and give the members an IPv6 `address`.',
    )
  }
  const port = options.port ?? PORT
  const isMissing = (some: readonly Endpoint[], others: readonly Endpoint[]) =>
    some.find(({ address }) => !others.some(each => each.address === address))
  const unanswered = isMissing(seen.heard, seen.answered)
  if (unanswered) {
    advice.push(
      `${unanswered.address} is heard, but its answers do not arrive: open the UDP ports ${port} to ${port + 15} in both firewalls, and check the MTU with ${remedies().pingWhole(unanswered.address, seen.packetBytes)}.`,
    )
  }
  const unheard = isMissing(seen.answered, seen.heard)
  if (unheard) {
    advice.push(
      `${unheard.address} answers, but its multicasts do not arrive on ${at.name}: open UDP port ${port} and IGMP in the firewall, check the switch for IGMP snooping, or use \`peers\`.`,
    )
  }
  if (RUNTIME === 'deno') {
    advice.push('For full speed, run tutti on Node.js or Bun: see docs/operations/platforms.md.')
  } else if (process.platform === 'linux' && !native) {
    advice.push(
      `${isMainThread ? 'Install' : 'Only the main thread can use'} the optional package koffi: without it each packet needs its own system call, which lowers the throughput.`,
    )
  } else if (native && !seen.trainsCut) {
    advice.push(
      `The system cannot send several packets in one call on ${at.name}: check the MTU with \`ip link show ${at.name}\`, and try \`ethtool -K ${at.name} tx-checksum-ip-generic on\`.`,
    )
  }
  if (RUNTIME === 'node' && native && !seen.batchedReads) {
    advice.push('Each packet is read by its own system call, at three times the cost: allow `recvmmsg` in the sandbox.')
  }
  if (CAN_SIZE_BUFFERS && seen.receiveBufferBytes < BUFFER_BYTES_LOW) {
    advice.push(
      `The receive buffer has only ${seen.receiveBufferBytes} bytes: ${remedies().raiseReceiveBuffer(8 << 20)}.`,
    )
  }
  return advice
}

async function groForwarding(name: string): Promise<'on' | 'off' | 'unknown'> {
  try {
    const { stdout } = await promisify(execFile)('ethtool', ['-k', name])
    const setting = /rx-udp-gro-forwarding: (on|off)/.exec(stdout)?.[1]
    return setting === 'on' || setting === 'off' ? setting : 'unknown'
  } catch {
    return 'unknown' // ethtool is not installed, or this process may not use it
  }
}
