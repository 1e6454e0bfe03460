import { NOT_REUSED } from '../../src/base/slab.js'
import { NackScheduler, type NackTiming } from '../../src/protocol/multicast/nack-scheduler.js'
import { ReceiveWindow } from '../../src/protocol/multicast/receive-window.js'
import { Repair } from '../../src/protocol/multicast/repair.js'
import { nackRoundTrips, RoundTrip } from '../../src/protocol/multicast/round-trip.js'
import { SeededRandom } from '../../src/sim/random.js'
import { plus } from '../../src/wire/seqno.js'

/**
 * One sender and its receivers. They use the receive window, the NACK scheduler and the repair of the product. A packet
 * needs half a round trip to each member, no NACK or repair is lost, and timers have the resolution of Node.js.
 */

export const ROUND_TRIP_MS = 20
const ONE_WAY_MS = ROUND_TRIP_MS / 2
const TICK_MS = 1
const SENDER = 0

export interface RepairedLoss {
  nacks: number
  /**
   * Time from the detection of the gap to its repair, in round trips: mean and median of the receivers that lost the
   * packet.
   */
  meanRecovery: number
  medianRecovery: number
}

/** Waiting times of a receiver. */
export interface ReceiverTiming extends NackTiming {
  /** Called after each loss. `isShared`: another member sent a NACK for the same packet. */
  learn?(isShared: boolean): void
}

/** The timing of the product with another random wait before a NACK. */
export function waiting(product: RoundTrip, backoffTrips: () => number): ReceiverTiming {
  return {
    suppresses: true,
    backoffTrips,
    toMs: rank => product.toMs(rank),
    timeoutMs: round => product.timeoutMs(round),
    onRepaired: ms => product.onRepaired(ms),
    onTimeout: () => product.onTimeout(),
  }
}

/** Every receiver sends its NACK at once, and no NACK is suppressed. */
export function withoutSuppression(product: RoundTrip): ReceiverTiming {
  return { ...waiting(product, () => 0), suppresses: false }
}

interface Arrival {
  readonly atMs: number
  deliver(nowMs: number): void
}

class LossyReceiver {
  readonly window = new ReceiveWindow(1, 64)
  readonly nacks: NackScheduler
  readonly timing: ReceiverTiming
  recoveredAtMs = Number.NaN
  hasReceivedNack = false

  constructor(timing: ReceiverTiming) {
    this.timing = timing
    this.nacks = new NackScheduler(timing)
  }
}

export class SuppressionExperiment {
  readonly receivers: number
  readonly #receivers: LossyReceiver[] = []
  readonly #repair: Repair
  readonly #random: SeededRandom
  #arrivals: Arrival[] = []
  #nowMs = 0
  #last = 0
  #nacks = 0

  /** @param timingOf  returns the timing of a receiver, given that of the product */
  constructor(receivers: number, seed: number, timingOf = (product: RoundTrip): ReceiverTiming => product) {
    this.receivers = receivers
    this.#random = new SeededRandom(seed)
    const roundTrip = () => {
      const measured = new RoundTrip(receivers + 1, () => this.#random.next(), 1)
      measured.addSample(SENDER, ROUND_TRIP_MS)
      return measured
    }
    this.#repair = new Repair(SENDER, roundTrip())
    for (let i = 0; i < receivers; i++) this.#receivers.push(new LossyReceiver(timingOf(roundTrip())))
  }

  /** The sender sends two packets, of which `losers` random receivers lose the first. */
  lose(losers: number): RepairedLoss {
    const lost = plus(this.#last, 1)
    this.#last = plus(this.#last, 2)
    this.#nacks = 0
    const order = this.#shuffled(losers)
    const losing = order.slice(0, losers)
    for (const receiver of order.slice(losers)) receiver.window.insert(lost, NOT_REUSED, 0)
    const discoveredMs = this.#nowMs
    for (const receiver of order) {
      receiver.window.insert(this.#last, NOT_REUSED, 0)
      receiver.window.release(this.#last)
      receiver.recoveredAtMs = Number.NaN
      receiver.hasReceivedNack = false
    }
    for (const receiver of losing) {
      receiver.nacks.onGap(SENDER, receiver.window)
      this.#turn(receiver)
    }
    while (this.#step());
    for (const receiver of losing) receiver.timing.learn?.(receiver.hasReceivedNack)
    const recoveries = losing.map(({ recoveredAtMs }) => (recoveredAtMs - discoveredMs) / ROUND_TRIP_MS)
    return { nacks: this.#nacks, meanRecovery: mean(recoveries), medianRecovery: median(recoveries) }
  }

  /** Advances the clock to the next arrival or timer. Returns false if there is none. */
  #step(): boolean {
    const arrival = this.#arrivals[0]
    const deadlineMs = this.#receivers.reduce((earliest, { nacks }) => Math.min(earliest, nacks.deadlineMs), Infinity)
    const timerMs = Math.ceil(deadlineMs / TICK_MS) * TICK_MS
    if (arrival !== undefined && arrival.atMs <= timerMs) {
      this.#arrivals.shift()
      this.#nowMs = arrival.atMs
      arrival.deliver(this.#nowMs)
      return true
    }
    if (timerMs === Infinity) return false
    this.#nowMs = timerMs
    for (const receiver of this.#receivers) this.#turn(receiver)
    return true
  }

  /** The end of a receiver's turn. */
  #turn(receiver: LossyReceiver): void {
    receiver.nacks.tick(this.#nowMs, (_, gaps) => {
      this.#nacks++
      this.#arrivals.push({
        atMs: this.#nowMs + ONE_WAY_MS,
        deliver: nowMs => {
          for (const { round, ranges } of gaps) this.#onNack(receiver, round, ranges, nowMs)
        },
      })
    })
  }

  #onNack(from: LossyReceiver, round: number, ranges: number[], nowMs: number): void {
    const sent = { released: 0, last: this.#last, has: () => true }
    this.#repair.onNack(SENDER, sent, 1 + this.#receivers.indexOf(from), round, ranges, nowMs)
    this.#repair.tick(nowMs, (_, seq, to) => {
      const reached = to === null ? this.#receivers : [this.#receivers[to - 1]]
      this.#arrivals.push({ atMs: nowMs + ONE_WAY_MS, deliver: atMs => this.#onRepaired(reached, seq, atMs) })
    })
    for (const receiver of this.#receivers) {
      if (receiver === from) continue
      receiver.hasReceivedNack = true
      receiver.nacks.onNack(SENDER, round, ranges, nowMs)
    }
  }

  #onRepaired(reached: readonly LossyReceiver[], seq: number, nowMs: number): void {
    for (const receiver of reached) {
      if (!receiver.window.hasGap) continue
      receiver.window.insert(seq, NOT_REUSED, 0)
      receiver.nacks.onFilled(SENDER, seq, nowMs)
      receiver.recoveredAtMs = nowMs
    }
  }

  /** All receivers. The first `count` are a random choice. */
  #shuffled(count: number): LossyReceiver[] {
    const order = [...this.#receivers]
    if (count === order.length) return order
    for (let i = 0; i < count; i++) {
      const j = i + this.#random.below(order.length - i)
      const picked = order[j]
      order[j] = order[i]
      order[i] = picked
    }
    return order
  }
}

export interface Summary {
  /** Mean and highest number of NACKs for one loss. */
  nacks: number
  nacksMax: number
  /** Time until a receiver has its repair, in round trips: mean and median of all trials. */
  meanRecovery: number
  medianRecovery: number
}

/** @param losersOf  number of receivers that lose the packet in a trial */
export function summary(
  experiment: SuppressionExperiment,
  trials: number,
  losersOf: (trial: number) => number,
): Summary {
  const losses = Array.from({ length: trials }, (_, trial) => experiment.lose(losersOf(trial)))
  const nacks = losses.map(loss => loss.nacks)
  return {
    nacks: mean(nacks),
    nacksMax: Math.max(...nacks),
    meanRecovery: mean(losses.map(loss => loss.meanRecovery)),
    medianRecovery: median(losses.map(loss => loss.medianRecovery)),
  }
}

/**
 * Expected number of NACKs if `losers` of the receivers lose a packet. A receiver sends one unless another has drawn a
 * shorter wait.
 */
export function expectedNacks(receivers: number, losers = receivers): number {
  const slots = nackRoundTrips(receivers) + 1
  const lambda = Math.log(receivers) + 1
  const shareBefore = (slot: number) => Math.expm1((lambda * slot) / slots) / Math.expm1(lambda)
  let nacks = 0
  for (let slot = 0; slot < slots; slot++)
    nacks += losers * (shareBefore(slot + 1) - shareBefore(slot)) * (1 - shareBefore(slot)) ** (losers - 1)
  return nacks
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = sorted.length >> 1
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}
