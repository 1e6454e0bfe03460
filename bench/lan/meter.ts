import { createHistogram } from 'node:perf_hooks'
import type { Group, SendLimit } from 'tutti'

/** What one member has measured. */
export interface LanFigures {
  readonly seconds: number
  readonly sentPerSecond: number
  /** Deliveries from all senders, the member itself included. */
  readonly messagesPerSecond: number
  /** Packets with messages or repairs, without UDP and IP headers. With `peers`, each copy counts. */
  readonly mbitIn: number
  readonly mbitOut: number
  /** From a send to the group until one member's answer. Null if none has come. */
  readonly p50Ms: number | null
  readonly p99Ms: number | null
  /** Packets that the member has sent, those of them that were repairs, and its own requests for repairs. */
  readonly packets: number
  readonly repairs: number
  readonly nacks: number
  /** Of one core. */
  readonly cpuPercent: number
  /** The share of the time in which its event loop has worked, or waited for a processor. */
  readonly busyPercent: number
  /** Since the member has joined. */
  readonly exclusions: number
  /** The most frequent values in its stats. */
  readonly limitedBy: SendLimit | null
  readonly slowReader: string | null
}

/** Running totals that the group does not have. */
export interface LanCounts {
  readonly sent: number
  readonly delivered: number
  readonly bytesIn: number
  /** By how much a periodic timer has been late. */
  readonly lateMs: number
}

function totalsOf(group: Group, counts: LanCounts) {
  const { user, system } = process.cpuUsage()
  const { bytesOut, packetsOut, repairsSent, nacksSent, exclusions } = group.stats()
  const times = { ms: performance.now(), cpuMs: (user + system) / 1_000, ...performance.eventLoopUtilization() }
  return { bytesOut, packetsOut, repairsSent, nacksSent, exclusions, ...times, ...counts }
}

/** Measures a member from its construction on. */
export class LanMeter {
  readonly #group: Group
  readonly #before: ReturnType<typeof totalsOf>
  readonly #roundTripsMicros = createHistogram()
  readonly #limits = new Map<SendLimit | null, number>()
  readonly #slowReaders = new Map<string, number>()

  constructor(group: Group, counts: LanCounts) {
    this.#group = group
    this.#before = totalsOf(group, counts)
  }

  onRoundTrip(ms: number): void {
    this.#roundTripsMicros.record(Math.max(1, Math.round(1_000 * ms)))
  }

  read(counts: LanCounts): LanFigures {
    const { limitedBy, slowReaders } = this.#group.stats()
    const totals = totalsOf(this.#group, counts)
    const more = (key: keyof typeof totals): number => totals[key] - this.#before[key]
    const seconds = more('ms') / 1_000
    const mbit = (bytes: number): number => (8 * bytes) / seconds / 1e6
    const trips = this.#roundTripsMicros
    // A process that waits for a processor as it wakes up still counts as idle, but its timers are late.
    const busyMs = Math.max(more('active'), more('lateMs') + Math.min(more('active'), more('cpuMs')))
    return {
      seconds,
      sentPerSecond: more('sent') / seconds,
      messagesPerSecond: more('delivered') / seconds,
      mbitIn: mbit(more('bytesIn')),
      mbitOut: mbit(more('bytesOut')),
      p50Ms: trips.count > 0 ? trips.percentile(50) / 1_000 : null,
      p99Ms: trips.count > 0 ? trips.percentile(99) / 1_000 : null,
      packets: more('packetsOut'),
      repairs: more('repairsSent'),
      nacks: more('nacksSent'),
      cpuPercent: (100 * more('cpuMs')) / more('ms'),
      busyPercent: Math.min(100, (100 * busyMs) / more('ms')),
      exclusions: totals.exclusions,
      limitedBy: mostFrequent(this.#limits, [limitedBy]),
      slowReader: mostFrequent(this.#slowReaders, slowReaders),
    }
  }
}

/** Adds `values` to `counts` first. */
function mostFrequent<T>(counts: Map<T, number>, values: readonly T[]): T | null {
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1)
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0] ?? null
}
