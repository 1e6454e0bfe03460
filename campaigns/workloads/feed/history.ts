/** A call of `publish`. Its number is in the data of its message. */
export interface PublishCall {
  readonly process: string
  readonly topic: string
  readonly atMs: number
  /** See `LogModel.bytes`. */
  readonly loggedBytes: number
  /** Whether the call waits for the disks. */
  readonly isDurable: boolean
  /** 'resolved', or the code of its error. Undefined while it waits, and if its process has ended first. */
  outcome?: string
  /** The code of the error's cause. */
  cause?: string | undefined
  /** Whether it was rejected while its member was leaving or stopping. */
  wasLeaving?: boolean
  /** See `RetentionModel.expiredUpTo`, when it was rejected. */
  expiredUpTo?: number
  /** Whether it had resolved before a restore or a re-form, and the backup or the survivor did not have to have it. */
  isForfeit?: boolean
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
  /** See `RetentionModel.expiredUpTo`. */
  readonly expiredUpTo: number
  /** See `LogModel.sharedUpTo`, for the cursor. */
  readonly sharedUpTo: number
  /** The index of the cursor from which the error advises to continue. */
  readonly advice: number | undefined
}

/** A server whose health check has answered "ok". */
export interface HealthCheck {
  readonly process: string
  readonly atMs: number
  /** The index after which it had every message. */
  readonly reach: number
  /** See `RetentionModel.expiredUpTo`. */
  readonly expiredUpTo: number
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
  /** Without those that it has undone after a restore or a re-form. */
  receipts: Receipt[]
  readonly refusals: Refusal[]
  beginning?: Beginning
  cursor?: string | undefined
  /** Where it runs. Undefined while it is stopped. */
  host?: string | undefined
  /** False once its position has expired. */
  isLive: boolean
}

export interface FeedHistory {
  /** By number. */
  readonly publications: readonly PublishCall[]
  /** The final log, in rising order. */
  readonly log: readonly Placed[]
  readonly consumers: readonly Consumer[]
  readonly healthChecks: readonly HealthCheck[]
}

export const dataOf = (number: number, bytes: number): string => `<<${number}>>`.padEnd(bytes, '.')

/** Finds the number in the data, or in any encoding of it. */
export function numberIn(text: string): number | undefined {
  const match = /<<(\d+)>>/.exec(text)
  return match === null ? undefined : Number(match[1])
}
