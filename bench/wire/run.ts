import { mean } from '../harness/figures.js'
import { Forked } from '../harness/forked.js'
import { Lan } from '../harness/namespaces/lan.js'
import { inRounds, type Medians, type Rounds } from '../harness/rounds.js'
import { type Durations, type ProcessUsage, scheduleFromNow } from '../harness/usage.js'
import type { WireHostSettings } from './host.js'

export interface WireCase {
  readonly system: 'tutti' | 'baseline' | 'TCP'
  /** The rate of the sender's link. */
  readonly mbit: number
  readonly receivers: number
}

export interface WireOptions extends Durations, Rounds<WireCase> {
  /** The size of a message. */
  readonly bytes: number
  /** The group uses `peers` instead of multicast. */
  readonly hasPeers?: boolean
  /** The group has a secret. */
  readonly isSealed?: boolean
  /** The directory of the build that the system `baseline` runs. */
  readonly baseline?: string
}

export interface WireFigures {
  /** Payload at the slowest receiver, as a share of the link. */
  readonly goodput: number
  /** CPU time of the average receiver, as a share of a core. */
  readonly receiverCores: number
  readonly receiverMicrosPerPacket: number
  readonly senderCores: number
  /** For each packet that the average receiver gets. */
  readonly senderMicrosPerPacket: number
}

export type WireResult = Medians<WireCase, WireFigures>

/** A packet stands for this much payload, so that systems with different headers compare. */
const PACKET_BYTES = 1_400

/** Measures one sender at full rate and its receivers, in network namespaces. Needs root. */
export function runWire(cases: readonly WireCase[], options: WireOptions): Promise<WireResult[]> {
  return inRounds(cases, options, each => measure(each, options))
}

async function measure({ system, mbit, receivers }: WireCase, options: WireOptions): Promise<WireFigures> {
  const { bytes, hasPeers = false, isSealed = false, baseline } = options
  const lan = Lan.of(1 + receivers)
  const hosts: Forked<ProcessUsage>[] = []
  try {
    lan.throttle(lan.hosts[0], 1e6 * mbit)
    const addresses = lan.hosts.map((_, rank) => lan.address(rank))
    // The default congestion control of TCP differs between systems.
    lan.hosts[0].sh(...addresses.slice(1).map(to => `ip route add ${to} dev ${lan.interface} congctl cubic`))
    const build = system === 'baseline' ? baseline : undefined
    for (const rank of addresses.keys()) {
      const settings: WireHostSettings = { isTcp: system === 'TCP', build, addresses, rank, bytes, hasPeers, isSealed }
      hosts.push(new Forked('../wire/host.js', settings, lan.launcher(rank)))
    }
    await Promise.all(hosts.map(host => host.next()))
    const schedule = scheduleFromNow(options)
    const usages = await Promise.all(hosts.map(host => host.ask(schedule, schedule.untilMs - schedule.startMs)))
    if (usages.slice(1).some(({ messages }) => messages === 0))
      throw new Error(`a receiver of ${system} got no message in ${options.seconds} s; measure for longer`)
    return wireFiguresOf(usages, mbit, bytes)
  } finally {
    await Promise.all(hosts.map(host => host.stop()))
    lan.remove()
  }
}

export function wireFiguresOf(
  [sender, ...receivers]: readonly ProcessUsage[],
  mbit: number,
  bytes: number,
): WireFigures {
  const coresOf = ({ cpuMicros, ms }: ProcessUsage): number => cpuMicros / (1_000 * ms)
  const bytesPerMicro = receivers.map(({ messages, ms }) => (messages * bytes) / (1_000 * ms))
  const packetsPerMicro = mean(bytesPerMicro) / PACKET_BYTES
  const receiverCores = mean(receivers.map(coresOf))
  return {
    goodput: (8 * Math.min(...bytesPerMicro)) / mbit,
    receiverCores,
    receiverMicrosPerPacket: receiverCores / packetsPerMicro,
    senderCores: coresOf(sender),
    senderMicrosPerPacket: coresOf(sender) / packetsPerMicro,
  }
}
