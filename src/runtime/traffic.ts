import { APPLICATION, type Lane, PROTOCOL, SERVICE } from '../protocol/multicast/lane.js'

/** How a send is queued. All but those in the lane PROTOCOL keep the order of the calls. */
export interface Traffic {
  readonly lane: Lane
  /** It counts towards `waitingSendsMax`, and is refused beyond that. */
  readonly isBounded: boolean
  /** It is rejected if it waits for a reader that is stuck. */
  readonly mayFail: boolean
}

/** `send` and `tell`. */
export const MESSAGE: Traffic = { lane: APPLICATION, isBounded: true, mayFail: true }
/** A change of a replicated state. */
export const WRITE: Traffic = { lane: SERVICE, isBounded: true, mayFail: true }
/** A request, of which its service sends a bounded number. */
export const REQUEST: Traffic = { lane: SERVICE, isBounded: false, mayFail: true }
/** Other members wait for it, but would notice if it overtook earlier sends: a reply, or the release of a lock. */
export const IN_ORDER: Traffic = { lane: SERVICE, isBounded: false, mayFail: false }
/** Other members wait for it, and it overtakes the sends that wait: a vote, a report, a confirmation. */
export const CONTROL: Traffic = { lane: PROTOCOL, isBounded: false, mayFail: false }
