import type { Channel } from '../../src/group/channel.js'
import type { WorkloadCheckers } from './checker.js'
import { at } from './checker.js'
import type { HostProcess } from './process.js'

/** A period in which a group must keep confirming messages. */
export interface WatchedPeriod {
  /** What happened to the group, such as "a broken link". */
  readonly cause: string
  readonly fromMs: number
  readonly untilMs: number
  readonly stallMsMax: number
  /** When enough members with a quorum had each had another safe message confirmed, in rising order. */
  readonly confirmedMs: readonly number[]
  /** The processes that were excluded, if the cause excuses no exclusion. */
  readonly excluded?: readonly string[]
}

export const PROGRESS_CHECKERS: WorkloadCheckers<readonly WatchedPeriod[]> = {
  /** No stall outlasts the bound of its period, even if the group recovers afterwards. */
  *progress(periods) {
    for (const { cause, fromMs, untilMs, stallMsMax, confirmedMs, excluded = [] } of periods) {
      for (const process of excluded) yield { process, atMs: untilMs, what: `was excluded during: ${cause}` }
      const times = [fromMs, ...confirmedMs, untilMs]
      for (const [i, sinceMs] of times.slice(0, -1).entries()) {
        const stallMs = Math.round(times[i + 1] - sinceMs)
        const what = `confirmed nothing for ${stallMs} ms from ${Math.round(sinceMs)} ms on, during: ${cause}`
        if (stallMs > stallMsMax) yield { process: 'the group', atMs: times[i + 1], what }
      }
    }
  },
}

/** A durable message of a healthy member, sent while another member lags. */
export interface TimedWrite {
  readonly process: string
  readonly atMs: number
  /** What the laggard suffers. */
  readonly trouble: string
  /** How long it has waited while no view was changing. */
  stallMs: number
}

/** Four hops of at most 10 ms, and a sync. Every trouble delays the laggard by at least twice as much. */
const STALL_MS_MAX = 150

export const LAGGARD_CHECKERS: WorkloadCheckers<readonly TimedWrite[]> = {
  /** With `confirm: 'majority'`, no write waits for one member that is not the sequencer. */
  *'no-wait-for-laggard'(writes) {
    for (const write of writes) {
      const { process, stallMs, trouble } = write
      if (stallMs > STALL_MS_MAX)
        yield {
          process,
          atMs: write.atMs + stallMs,
          what: `waited ${stallMs} ms for its write ${at(write)}, beside a member with ${trouble}`,
        }
    }
  },
}

/** What a `ProgressMonitor` needs of a cluster. */
interface Watched {
  readonly sim: { readonly nowMs: number; at(atMs: number, act: () => void): unknown }
  readonly processes: readonly HostProcess[]
}

const PROBE_MS = 200
/** The applications never open this channel, so their messages and states stay as they are. */
export const probeChannelOf = ({ group }: HostProcess): Channel => group!.channel('progress', { receive: false })

/** Lets the members send safe messages, which wait for the same acknowledgements and disks as writes do. */
export class ProgressMonitor {
  readonly periods: WatchedPeriod[] = []
  /** Whether each probe of the last round has ended before the next round. */
  isPrompt = false
  readonly #cluster: Watched

  constructor(cluster: Watched) {
    this.#cluster = cluster
  }

  /** Demands progress of every member, and that none is excluded. The group must have settled. */
  async ofAllDuring(cause: string, stallMsMax: number, act: () => Promise<void>): Promise<void> {
    const { processes } = this.#cluster
    const incarnations = processes.map(({ group }) => group!.self.incarnation)
    await this.during(cause, stallMsMax, act, processes.length)
    const isMissed = (incarnation: string): boolean =>
      processes.some(({ group }) => !group!.view.members.some(member => member.incarnation === incarnation))
    const excluded = processes.filter((_, i) => isMissed(incarnations[i])).map(({ id }) => id)
    this.periods.push({ ...this.periods.pop()!, excluded })
  }

  /** @param hostsMin  it counts as progress once this many hosts have had a message confirmed */
  async during(cause: string, stallMsMax: number, act: () => Promise<void>, hostsMin = 1): Promise<void> {
    const { sim } = this.#cluster
    const fromMs = sim.nowMs
    const confirmedMs: number[] = []
    const waiting = new Set<HostProcess>()
    const served = new Set<string>()
    let isOver = false
    const probe = async (process: HostProcess): Promise<void> => {
      const group = process.group!
      waiting.add(process)
      const sending = probeChannelOf(process).send('', { safe: true })
      // An exclusion or a leave rejects it. That counts as no progress.
      const isSafe = await sending.then(
        () => true,
        () => false,
      )
      waiting.delete(process)
      if (isSafe && group.hasQuorum && !isOver) served.add(process.host)
      if (served.size < hostsMin) return
      confirmedMs.push(sim.nowMs)
      served.clear()
    }
    const probeAll = (): void => {
      if (isOver) return
      this.isPrompt = sim.nowMs > fromMs && waiting.size === 0
      for (const process of this.#cluster.processes)
        if (process.isActive && process.group!.hasQuorum && !waiting.has(process)) void probe(process)
      sim.at(sim.nowMs + PROBE_MS, probeAll)
    }
    probeAll()
    try {
      await act()
    } finally {
      isOver = true
      this.periods.push({ cause, fromMs, untilMs: sim.nowMs, stallMsMax, confirmedMs })
    }
  }
}
