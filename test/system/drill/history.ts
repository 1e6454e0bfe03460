import { type Recorded, WorkloadHistory } from '../../../campaigns/cluster/history.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import type { Fault } from './fault.js'
import type { Layout } from './layout.js'

/** `sinceMs` is when the call began, the message was sent, or the work under the lock began. */
export type Observation =
  // From the members.
  | { type: 'start' }
  | { type: 'trace'; line: TraceLine }
  | { type: 'done'; task: string; sinceMs: number }
  | { type: 'attempt'; key: string }
  | { type: 'write'; key: string; count: number; sinceMs: number }
  | { type: 'read'; counts: Record<string, number>; damaged: string[]; sinceMs: number }
  | { type: 'grant'; token: string }
  | { type: 'release'; token: string }
  | { type: 'publish'; id: string }
  | { type: 'trimmed' }
  | { type: 'subscribe'; from: string }
  | { type: 'consume'; id: string; cursor: string }
  | { type: 'books'; version: number; balances: Record<string, number> }
  | { type: 'conviction'; member: string }
  | { type: 'account'; balance: number; held: string[] }
  | { type: 'outcome'; id: string; outcome: 'committed' | 'aborted' }
  | { type: 'stall'; ms: number }
  | { type: 'note'; text: string }
  // From their supervisors.
  | { type: 'stop'; how: string; isPlanned: boolean }
  | { type: 'pause'; ms: number }
  // From the drill. `healed` ends an episode, and during `calm` the group has nothing left to recover from.
  | { type: 'fault'; fault: Fault; ms: number }
  | { type: 'healed' }
  | { type: 'calm'; ms: number }
  | { type: 'end' }

export type Entry<Type extends Observation['type'] = Observation['type']> = Recorded<Observation, Type>

export type TracedEvent<Name> = Extract<TraceLine, { event: Name }> & { readonly atMs: number }

/** The member `b` runs as the processes `b#1`, `b#2` and so on. */
export const memberOf = (process: string): string => process.split('#')[0]

/** All that happened in a run, in the order of time. */
export class DrillHistory extends WorkloadHistory<Observation> {
  readonly layout: Layout

  constructor(layout: Layout, entries: readonly Entry[]) {
    super(entries.toSorted((a, b) => a.atMs - b.atMs))
    this.layout = layout
  }

  /** When the load ended. */
  get endMs(): number {
    return (this.all('end').at(0) ?? this.entries.at(-1))?.atMs ?? 0
  }

  /** The events of one kind in the trace, of one process or of all. */
  events<Name extends string>(name: Name, process?: string): TracedEvent<Name>[] {
    return this.all('trace', process)
      .filter(({ line }) => 'event' in line && line.event === name)
      .map(({ line, atMs }) => ({ ...line, atMs }) as TracedEvent<Name>)
  }

  faultsDuring(fromMs: number, toMs: number): Fault[] {
    return this.all('fault')
      .filter(({ atMs, ms }) => atMs < toMs && atMs + ms > fromMs)
      .map(({ fault }) => fault)
  }
}
