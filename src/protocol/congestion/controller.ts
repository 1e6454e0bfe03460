import type { Measurement } from './flight.js'

/** The input of a `Controller`: what the sender has measured during one round trip. */
export interface Round extends Measurement {
  /** The number of streams that share the path, and their combined delivery rate. */
  readonly streams: number
  readonly bytesPerMs: number
  /** False if `bytesPerMs` omits the streams of other senders to the same receiver. */
  readonly knowsAllStreams: boolean
  /** Faulty members could inflate `bytesPerMs`. */
  readonly isByzantine: boolean
  /** Infinite for the first round of a stream. */
  readonly durationMs: number
  /** The sender had more to send than the window or its pace allowed. */
  readonly wasLimited: boolean
  /** The sender was application-limited: for some time, neither congestion control nor flow control blocked it. */
  readonly wasAppLimited: boolean
}

/**
 * A congestion control algorithm: it turns the measurements of each round into a window. Reports, pacing and silent
 * receivers are the same for every algorithm, and so is the wire format. `Path` constructs it, and passes it the
 * `PathEstimate`.
 */
export interface Controller {
  /** The congestion window. The pacing rate is derived from it. `Path` sets it until the first round has ended. */
  windowBytes: number
  /** A cap on the combined rate of packets and repairs, or Infinity. */
  readonly bytesPerMsMax: number
  /** The fraction of packets that the path loses regardless of the sending rate. */
  readonly randomLossRate: number
  /** Whether cross traffic or a longer route adds delay. More packets can then be in flight than a buffer holds. */
  readonly hasExternalDelay: boolean
  /**
   * Called after the `PathEstimate` has been updated. Returns whether the round had congestion loss.
   * @param bytesMax  the largest window that the stream could use
   */
  endRound(round: Round, bytesMax: number): boolean
}
