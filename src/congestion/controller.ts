import type { Measurement } from './flight.js'

/** What a sender has learnt in one round trip. */
export interface Round extends Measurement {
  /** The number of streams that share the path, and the rate at which their packets have arrived together. */
  readonly streams: number
  readonly bytesPerMs: number
  /** False: the rate leaves out the streams of others to the same receiver. */
  readonly knowsAllStreams: boolean
  /** Infinite for the first round of a stream. */
  readonly durationMs: number
  /** The sender had more to send than the window or its pace allowed. */
  readonly wasLimited: boolean
  /** Nothing has held the sender back for a while, so it has no lasting backlog. */
  readonly hasRested: boolean
}

/**
 * A congestion control algorithm: it turns the measurements of each round into a window. Reports, pacing and silent
 * receivers are the same for every algorithm, and so is the wire format. `Path` constructs it, and passes it the
 * `PathEstimate`.
 */
export interface Controller {
  /** How many bytes may be in the network. They also set the pace. */
  readonly windowBytes: number
  /** A bound on the pace of packets and repairs together; infinite: there is none. */
  readonly bytesPerMsMax: number
  /** The share of the packets that the path loses whatever the sender does. */
  readonly randomLossRate: number
  /** A part of the delay is not this member's queue, so packets wait in the network and not in a receive buffer. */
  readonly hasForeignDelay: boolean
  /**
   * Called once the estimate includes the round. Returns whether congestion has lost packets in it.
   * @param bytesMax  a larger window could not be used
   */
  endRound(round: Round, bytesMax: number): boolean
}
