import type { SlowSequencer } from '../../../base/types.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import type { ClosableStreams } from '../effects.js'
import type { FailureDetector } from './failure-detector.js'

/** The sequencer is judged after each period of this length. */
const PERIOD_MS = 30_000
const SAMPLE_MS = 40
/** A silence this long is a stall: the member has missed a heartbeat, and has not answered the probe that followed. */
const STALL_MS = 350
/** The sequencer stalls often if it does so this many times in a period, for this share of the time. */
const STALLS_MIN = 3
const STALLED_SHARE_MIN = 0.05
/** It is far if the round trip to it is this long in this share of the samples. A burst of load lasts less long. */
const FAR_MS = 10
const FAR_SHARE_MIN = 0.9
/** It must also be this many times worse than most other voters. Otherwise the fault may lie with this member. */
const FACTOR = 4
/** The number of other voters with which it is compared. They are the next ones to become the sequencer. */
const SUCCESSORS_MAX = 4

/** What this member knows of the others in its view. */
interface Signs {
  readonly members: readonly Peer[]
  /** Ranks of the voters with which the sequencer is compared. */
  readonly successors: readonly number[]
  readonly detector: Pick<FailureDetector, 'silentFromMs'>
  readonly streams: Pick<ClosableStreams, 'index' | 'roundTrip' | 'topology'>
}

/** The stalls of one member in a period. */
class StallCounter {
  count = 0
  ms = 0
  /** The silence that was last counted, and up to when. */
  #fromMs = Number.NaN
  #countedUntilMs = 0

  sample(silentFromMs: number, nowMs: number): void {
    if (nowMs - silentFromMs < STALL_MS) return
    if (silentFromMs !== this.#fromMs) {
      this.count++
      this.#fromMs = this.#countedUntilMs = silentFromMs
    }
    this.ms += nowMs - this.#countedUntilMs
    this.#countedUntilMs = nowMs
  }
}

class Period {
  readonly fromMs: number
  /** Of the last message in total order before it. */
  readonly index: number
  samples = 0
  farSamples = 0
  /** By incarnation. */
  readonly #stalls = new Map<string, StallCounter>()

  constructor(fromMs: number, index: number) {
    this.fromMs = fromMs
    this.index = index
  }

  stallsOf({ incarnation }: Peer): StallCounter {
    if (!this.#stalls.has(incarnation)) this.#stalls.set(incarnation, new StallCounter())
    return this.#stalls.get(incarnation)!
  }
}

const upperMedian = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1]

/**
 * Finds out whether the sequencer delays the writes where another voter would not. It only reads what heartbeats and
 * probes have shown, and needs no timer of its own. A period outlasts a view change, unless the sequencer changes.
 */
export class SequencerMonitor {
  /** The result of the last period of the current sequencer. */
  finding: SlowSequencer | null = null
  readonly #report: (sequencer: SlowSequencer) => void
  /** Undefined if this member cannot judge: it is the sequencer or a follower, or there is no other voter. */
  #signs: Signs | undefined
  #period: Period | undefined
  #sampleAtMs = 0
  /** The incarnation that was last reported. */
  #reported: string | undefined

  constructor(report: (sequencer: SlowSequencer) => void) {
    this.#report = report
  }

  onView({ members }: AgreedView, self: number, detector: Signs['detector'], streams: Signs['streams']): void {
    const voters = [...members.keys()].filter(rank => rank > 0 && rank !== self && members[rank].voter)
    const mayJudge = self > 0 && !streams.topology.isFollower(self) && voters.length > 0
    if (!mayJudge || members[0].incarnation !== this.#signs?.members[0].incarnation) {
      this.#period = undefined
      this.finding = null
    }
    this.#signs = mayJudge ? { members, successors: voters.slice(0, SUCCESSORS_MAX), detector, streams } : undefined
  }

  sample(nowMs: number): void {
    const signs = this.#signs
    if (signs === undefined || nowMs < this.#sampleAtMs) return
    this.#sampleAtMs = nowMs + SAMPLE_MS
    const { members, successors, detector, streams } = signs
    this.#period ??= new Period(nowMs, streams.index)
    const period = this.#period
    period.stallsOf(members[0]).sample(detector.silentFromMs(0), nowMs)
    for (const rank of successors) period.stallsOf(members[rank]).sample(detector.silentFromMs(rank), nowMs)
    period.samples++
    if (isFar(signs)) period.farSamples++
    if (nowMs - period.fromMs < PERIOD_MS) return
    this.#period = undefined
    // Without messages in total order, nobody has waited for the sequencer.
    this.finding = streams.index === period.index ? null : judge(period, signs)
    if (this.finding === null || this.#reported === members[0].incarnation) return
    this.#reported = members[0].incarnation
    this.#report(this.finding)
  }
}

function isFar({ successors, streams: { roundTrip } }: Signs): boolean {
  const tripMs = roundTrip.toMs(0)
  return tripMs >= FAR_MS && tripMs >= FACTOR * upperMedian(successors.map(rank => roundTrip.toMs(rank)))
}

function judge(period: Period, { members, successors, streams }: Signs): SlowSequencer | null {
  const { name } = members[0]
  const { count, ms } = period.stallsOf(members[0])
  const usualMs = upperMedian(successors.map(rank => period.stallsOf(members[rank]).ms))
  if (count >= STALLS_MIN && ms >= Math.max(STALLED_SHARE_MIN * PERIOD_MS, FACTOR * usualMs))
    return { name, cause: 'stalls', ms: Math.round(ms / count) }
  if (period.farSamples < FAR_SHARE_MIN * period.samples) return null
  return { name, cause: 'distance', ms: Math.round(streams.roundTrip.toMs(0)) }
}
