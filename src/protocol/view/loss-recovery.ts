import type { Slab, SlabPool } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import { gapsOf } from '../../wire/control-codec.js'
import type { tutti } from '../../wire/generated/control.js'
import { lengthOf } from '../../wire/header.js'
import { strideBytesMin, trainBytes } from '../../wire/packer.js'
import { parityOf } from '../../wire/parity.js'
import type { Throttle } from '../congestion/throttle.js'
import { type Counters, countDrop } from '../contract/counters.js'
import type { Outbox } from '../contract/outbox.js'
import { type GapSource, NackScheduler } from '../multicast/nack-scheduler.js'
import { ParityHold } from '../multicast/parity-hold.js'
import type { ReceiveWindow } from '../multicast/receive-window.js'
import { Repair, type RepairEmit, SENDER_ROUNDS } from '../multicast/repair.js'
import { RoundTrip } from '../multicast/round-trip.js'
import type { SendWindow } from '../multicast/send-window.js'

/**
 * A relayed packet is usually late or lost because a server's link is full. NACKs to all members, and their repairs,
 * would need such links too, and no congestion window limits them. So the others are asked only after that many rounds,
 * and only if the sender has filled no gap for that long.
 */
const RELAYED_ROUNDS = 10
const RELAYED_PATIENCE_MS = 1_000

export interface LossRecoveryOptions {
  /** By rank. */
  readonly endpoints: readonly Endpoint[]
  /** Number of members that send heartbeats. Default: all. */
  readonly beating?: number
  /** The destination of a repair that several members need. Null is the whole group. */
  readonly everyone: Endpoint | null
  readonly packetBytes: number
  /** This member's rank. */
  readonly rank: number
  readonly counters: Counters
  readonly outbox: Outbox
  /** Slabs of one train each, for resent packets. */
  readonly pool: SlabPool
  readonly random: () => number
  /** The throttle of this member's own stream, which also limits the repairs that it sends for others. */
  readonly throttle: Throttle
  /** The packets that this member holds of the stream of `rank`. */
  readonly windowOf: (rank: number) => ReceiveWindow | SendWindow
  /** As in `Environment`. Default: false. */
  readonly hasPeers?: boolean
  /** As in `Environment`. Default: never. */
  readonly isRelayed?: (rank: number) => boolean
  /** As in `SendStreamOptions`. */
  readonly hasShortStrides?: boolean
  /** Whether the receivers read parity, and more packets are about to follow. Default: never. */
  readonly mayHold?: () => boolean
  /** Requests packets from one member, or from the whole group (null). */
  readonly nack: (to: Endpoint | null, gaps: tutti.Gap.$Properties[]) => void
}

/**
 * Requests the packets that this member misses, and resends those that others miss:
 * docs/internals/feedback-suppression.md.
 */
export class LossRecovery {
  readonly roundTrip: RoundTrip
  readonly #nacks: NackScheduler
  readonly #hold = new ParityHold()
  readonly #repair: Repair
  readonly #trains: RepairTrains
  /** By origin: when a missing packet last arrived. */
  readonly #filledAtMs: number[] = []
  #options: LossRecoveryOptions

  constructor(options: LossRecoveryOptions) {
    const { endpoints, rank, random } = options
    this.#options = options
    this.roundTrip = new RoundTrip(endpoints.length, random, options.beating)
    this.#nacks = new NackScheduler(this.roundTrip)
    this.#repair = new Repair(rank, this.roundTrip, this.#hold, options.hasPeers)
    this.#trains = new RepairTrains(options)
  }

  get deadlineMs(): number {
    return Math.min(this.#nacks.deadlineMs, this.#repair.deadlineMs)
  }

  /** Packets are missing that were requested often, and did not arrive. */
  get isStuck(): boolean {
    return this.#nacks.isStuck
  }

  /** Sends to other endpoints from now on. */
  redirect(destinations: Pick<LossRecoveryOptions, 'endpoints' | 'everyone'>): void {
    this.#options = { ...this.#options, ...destinations }
  }

  /** Packets of `rank` are missing in `window`. */
  onGap(rank: number, window: GapSource): void {
    this.#nacks.onGap(rank, window)
  }

  /**
   * Appoints stand-ins for the senders that a view change excludes. NACKs skip the rounds that only the sender answers,
   * so the other holders respond to the same request if the stand-in fails or has missed its appointment.
   */
  replaceSenders(standIns: ReadonlyMap<number, number>, windowOf: (rank: number) => GapSource): void {
    const { rank } = this.#options
    const origins = [...standIns.keys()].filter(origin => origin !== rank)
    this.#repair.standIn(origins.filter(origin => standIns.get(origin) === rank))
    for (const origin of origins) this.#nacks.skipTo(origin, windowOf(origin), SENDER_ROUNDS)
  }

  /** See `NackScheduler.onFullPacket`. */
  onFullPacket(rank: number, nowMs: number): void {
    this.#nacks.onFullPacket(rank, nowMs)
  }

  /** A missing packet arrived. */
  onFilled(rank: number, seq: number, nowMs: number): void {
    this.#filledAtMs[rank] = nowMs
    this.#nacks.onFilled(rank, seq, nowMs)
    this.#repair.onDuplicate(rank, seq, nowMs)
  }

  /** A packet arrived again, so another member has resent it. */
  onDuplicate(rank: number, seq: number, nowMs: number): void {
    this.#repair.onDuplicate(rank, seq, nowMs)
  }

  /** Member `rank` requests packets. */
  onNack(rank: number, nack: tutti.Nack.$Properties, nowMs: number): void {
    const { endpoints, counters, windowOf, throttle } = this.#options
    this.#repair.queuedMs = throttle.congestion?.repairMs ?? 0
    this.#hold.packetMs = this.#packetMs()
    const gaps = gapsOf(nack)
    if (gaps === null) return countDrop(counters, 'malformed')
    let own = 0
    for (const { rank: origin, round, ranges } of gaps) {
      if (origin == null || ranges == null || origin >= endpoints.length) {
        countDrop(counters, 'malformed')
        continue
      }
      if (origin === this.#options.rank) for (let i = 1; i < ranges.length; i += 2) own += ranges[i]
      if (this.#nacks.onNack(origin, round ?? 0, ranges, nowMs)) counters.nacksSuppressed++
      if (!this.#leavesToOthers(origin, round ?? 0)) {
        this.#repair.onNack(origin, windowOf(origin), rank, round ?? 0, ranges, nowMs)
      }
    }
    throttle.congestion?.limiting?.onNack(rank, own)
  }

  #packetMs(): number {
    const { throttle, packetBytes, mayHold } = this.#options
    return throttle.isLinkLimited && mayHold?.() ? packetBytes / throttle.congestion!.path.deliveredBytesPerMs : 0
  }

  /** Sends the NACKs and repairs that are due. Called at the end of every turn, and at `deadlineMs`. */
  tick(nowMs: number): void {
    if (nowMs >= this.#nacks.deadlineMs) this.#request(nowMs)
    if (this.#hold.packetMs > 0 && !this.#options.mayHold!()) {
      this.#hold.packetMs = 0
      this.#repair.release()
    }
    if (nowMs >= this.#repair.deadlineMs) this.#resendDue(nowMs)
    this.#trains.flush()
  }

  #resendDue(nowMs: number): void {
    const again: (() => void)[] = []
    const { throttle } = this.#options
    const admitsAtMs = (): number => throttle.repairAtMs(nowMs)
    const emit: RepairEmit = (origin, seq, to, round, partners) => {
      if (partners.length > 0) return this.#sendParity([seq, ...partners])
      this.#resend(origin, seq, to, round)
      if (round > 0 && !throttle.isBandwidthLimited && !throttle.congestion?.isRelayed)
        again.push(() => this.#resend(origin, seq, to, round))
    }
    this.#repair.tick(nowMs, emit, admitsAtMs)
    // A packet that was lost twice delays everything behind it, in total order the messages of all senders. A second
    // copy of these few packets costs little, and only a tenth as many are requested again.
    for (const resend of again) if (admitsAtMs() <= nowMs) resend()
  }

  /**
   * Whether this member leaves a repair to other members. After this many rounds, the requester may be
   * cut off from the sender alone. But the others suppress their repairs when somebody is faster, as the sender always
   * is. So the sender skips every second round. In a large view, chance often loses a packet twice, and several members
   * would resend it. They leave the rounds before that to the sender.
   */
  #leavesToOthers(origin: number, round: number): boolean {
    const { endpoints, throttle } = this.#options
    const isLate = round >= 2 * SENDER_ROUNDS
    if (this.#repair.answersFor(origin)) return isLate && endpoints.length > 2 && round % 2 === 0
    return !isLate && this.roundTrip.suppresses && !throttle.isClosing
  }

  #request(nowMs: number): void {
    const toAll: tutti.Gap.$Properties[] = []
    this.#nacks.tick(nowMs, (rank, gaps) => {
      const toSender: tutti.Gap.$Properties[] = []
      for (const { round, ranges } of gaps) {
        // In the sender's last round, it answers a lone request by unicast.
        if (this.#sparesRelay(rank, round, nowMs)) toSender.push({ rank, round: SENDER_ROUNDS - 1, ranges })
        // If NACKs do not suppress each other, the first ones concern the sender alone.
        else (round < SENDER_ROUNDS && !this.roundTrip.suppresses ? toSender : toAll).push({ rank, round, ranges })
      }
      if (toSender.length > 0) this.#nack(this.#options.endpoints[rank], toSender)
    })
    if (toAll.length > 0) this.#nack(this.#options.everyone, toAll)
  }

  /** Whether a request concerns the sender alone, because it passes a server. */
  #sparesRelay(origin: number, round: number, nowMs: number): boolean {
    const { isRelayed, throttle } = this.#options
    if (throttle.isClosing || !isRelayed?.(origin)) return false
    return round < RELAYED_ROUNDS || nowMs - (this.#filledAtMs[origin] ?? 0) < RELAYED_PATIENCE_MS
  }

  #nack(to: Endpoint | null, gaps: tutti.Gap.$Properties[]): void {
    this.#options.counters.nacksSent++
    this.#options.nack(to, gaps)
  }

  #sendParity(requested: number[]): void {
    const { counters, rank, everyone, windowOf, throttle, outbox } = this.#options
    const window = windowOf(rank)
    const seqs = requested.filter(seq => window.has(seq))
    if (seqs.length === 1) this.#resend(rank, seqs[0], null, 0)
    if (seqs.length < 2) return
    const parity = parityOf(window, seqs)
    counters.repairsSent++
    outbox.repairs++
    throttle.onRepairSent(parity.length, true)
    this.#trains.add(everyone, parity, 0, false)
  }

  /** @param to  rank of the only member that requested the packet; null: several did */
  #resend(origin: number, seq: number, to: number | null, round: number): void {
    const { counters, rank, endpoints, everyone, windowOf, throttle, outbox } = this.#options
    const window = windowOf(origin)
    const bytes = window.bytesOf(seq)
    if (bytes === undefined) return
    counters.repairsSent++
    if (origin !== rank) counters.repairsForOthers++
    else outbox.repairs++
    throttle.onRepairSent(lengthOf(bytes, window.offsetOf(seq)), to === null)
    // Some drivers drop trains without an error.
    const isSingle = round >= SENDER_ROUNDS
    if (isSingle && origin === rank) outbox.repeatedRepairs++
    this.#trains.add(to === null ? everyone : endpoints[to], bytes, window.offsetOf(seq), isSingle)
  }
}

interface RepairTrain {
  readonly to: Endpoint | null
  slab: Slab
  length: number
  /** The longest packet that may follow: as long as the first, or 0 after a shorter one. */
  strideBytes: number
}

/**
 * Collects the packets that are resent in one turn into one train for each destination. Lost packets lie scattered over
 * many slabs, and copying one costs a fraction of a system call.
 */
class RepairTrains {
  readonly #strideBytesMin: number
  readonly #trainBytes: number
  readonly #outbox: Outbox
  readonly #pool: SlabPool
  readonly #trains = new Map<Endpoint | null, RepairTrain>()

  constructor({ packetBytes, outbox, pool, hasShortStrides }: LossRecoveryOptions) {
    this.#strideBytesMin = hasShortStrides ? strideBytesMin(packetBytes) : packetBytes
    this.#trainBytes = trainBytes(packetBytes)
    this.#outbox = outbox
    this.#pool = pool
  }

  /** Adds the packet at `at` in `bytes` to the train for `to`, or sends it by itself. */
  add(to: Endpoint | null, bytes: Uint8Array, at: number, isSingle: boolean): void {
    const length = lengthOf(bytes, at)
    if (isSingle) return this.#outbox.send(to, new Uint8Array(bytes.subarray(at, at + length)), 0, length)
    let train = this.#trains.get(to)
    if (train === undefined) {
      train = { to, slab: this.#pool.take(), length: 0, strideBytes: length }
      this.#trains.set(to, train)
    } else if (length > train.strideBytes || train.length + length > this.#trainBytes) {
      this.#send(train)
      train.slab = this.#pool.take()
      train.length = 0
      train.strideBytes = length
    }
    train.slab.bytes.set(bytes.subarray(at, at + length), train.length)
    train.length += length
    if (length < Math.max(train.strideBytes, this.#strideBytesMin)) train.strideBytes = 0
  }

  /** Sends the collected trains. Called at the end of every turn. */
  flush(): void {
    if (this.#trains.size === 0) return
    for (const train of this.#trains.values()) this.#send(train)
    this.#trains.clear()
  }

  #send({ to, slab, length }: RepairTrain): void {
    this.#outbox.sendTrain(to, slab, 0, length)
    slab.release()
  }
}
