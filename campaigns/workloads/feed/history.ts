/** A call of `publish`. Its number is in the data of its message. */
export interface PublishCall {
  readonly process: string
  readonly topic: string
  readonly atMs: number
  /** Whether the call waits for the disks. */
  readonly isDurable: boolean
  /** 'resolved', or the code of its error. Undefined while it waits, and if its process has ended first. */
  outcome?: string
  /** The code of the error's cause. */
  cause?: string | undefined
  /** Whether it was rejected while its member was leaving or stopping. */
  wasLeaving?: boolean
}

/** A publication at an index of the group's history. */
export interface Placed {
  readonly index: number
  readonly number: number
}

export interface Receipt extends Placed {
  readonly process: string
  readonly topic: string
  readonly atMs: number
}

/** The error that has ended a subscription. */
export interface Refusal {
  readonly process: string
  readonly atMs: number
  readonly code: string
  /** The index of the cursor that the subscription had then. */
  readonly index: number | undefined
  /** For each log in the member's view: the index after which it had every message. */
  readonly reaches: readonly number[]
}

/** What a consumer's first subscription asked for. */
export type Beginning =
  | { readonly is: 'cursor'; readonly index: number }
  /** 'now', an age or a `Date`. It may begin earlier. */
  | { readonly is: 'time'; readonly atMs: number }
  /** The consumer must get every message after `index`. */
  | { readonly is: 'start'; index: number }

/** The database of a consumer, which outlives its processes. */
export interface Consumer {
  readonly name: string
  readonly pattern: string
  readonly receipts: Receipt[]
  readonly refusals: Refusal[]
  beginning?: Beginning
  cursor?: string | undefined
  /** Whether it still reads when the run ends. */
  isLive: boolean
}

export interface FeedHistory {
  /** By number. */
  readonly publications: readonly PublishCall[]
  /** The final log, in rising order. */
  readonly log: readonly Placed[]
  readonly consumers: readonly Consumer[]
  /** Whether each log must still reach back to the first message. */
  readonly keepsAll: boolean
}

export const dataOf = (number: number, bytes: number): string => `<<${number}>>`.padEnd(bytes, '.')

/** Finds the number in the data, or in any encoding of it. */
export function numberIn(text: string): number | undefined {
  const match = /<<(\d+)>>/.exec(text)
  return match === null ? undefined : Number(match[1])
}
