import type { ExclusionReason } from '../../../src/base/types.js'
import type { Waiting } from '../../../src/runtime/wait-monitor.js'

export interface PodEvent {
  readonly process: string
  readonly atMs: number
}

export interface ConfirmedWrite extends PodEvent {
  readonly key: string
}

export interface PodExclusion extends PodEvent {
  readonly reason: ExclusionReason
}

export type PodWait = PodEvent & Pick<Waiting, 'reason' | 'members'>

/** A period in which some clients cannot reach each other, while all of them reach the servers. */
export interface LastingCut {
  readonly fromMs: number
  readonly untilMs: number
  /** The group has `peers`. */
  readonly isRelayed: boolean
  /** By process of a client: the names of the members to which its link is broken in either direction. */
  readonly cutFrom: ReadonlyMap<string, readonly string[]>
}

export interface PodHistory {
  readonly writes: ConfirmedWrite[]
  /** When all pods of a group without logs have ended, and the map with them. */
  readonly endsMs: number[]
  readonly exclusions: PodExclusion[]
  readonly waits: PodWait[]
  /** When each pause of a process has ended. */
  readonly resumptions: PodEvent[]
  /** When a server has ended, or has been cut off. */
  readonly serverFailures: PodEvent[]
  readonly cuts: LastingCut[]
}

/** The history, and what is known only at the end of a run. */
export interface JudgedPods extends PodHistory {
  readonly hasLogs: boolean
  /** When members have warned of a loss. */
  readonly lossesMs: readonly number[]
  /** By process: the keys of its map. */
  readonly copies: ReadonlyMap<string, ReadonlySet<string>>
}
