import type { DiskFault, Endpoint, MemberReport, Sealing, Sending, Standing, View } from '../types.js'
import type { Counters } from '../view/counters.js'
import type { Outbox } from '../view/outbox.js'
import type { tutti } from '../wire/generated/control.js'
import { NO_RANK } from '../wire/header.js'
import { encodeReport, PACKAGE_VERSION, reportedCounters, Surveyor } from '../wire/survey.js'
import type { Peer } from '../wire/view-codec.js'
import type { BlockWatch } from './block-watch.js'
import type { ControlSender } from './control-sender.js'
import type { Blocker, MemberStatus } from './member-status.js'

/** The parts of the engine that surveys use. */
interface SurveyedEngine {
  readonly self: Peer
  readonly view: View
  readonly status: MemberStatus
  readonly counters: Counters
  readonly outbox: Outbox
  readonly sealing: Sealing | undefined
  readonly slowReaders: readonly string[]
  readonly diskFault: DiskFault | null
  readonly standing: Standing
  readonly seats: Pick<MemberReport, 'seat' | 'seats'>
  sending(nowMs: number): Sending
}

/** Shortest time between two answers to one endpoint. */
const ANSWER_MS = 1_000
/** Number of endpoints that a member answers in that time. */
const OBSERVERS_MAX = 8

/** Reports the state of this member to observers, and requests that of the others. */
export class Surveys {
  readonly #engine: SurveyedEngine
  readonly #blocks: BlockWatch
  readonly #sender: ControlSender
  readonly #surveyor: Surveyor
  /** By endpoint. */
  readonly #answeredAtMs = new Map<string, number>()

  constructor(engine: SurveyedEngine, blocks: BlockWatch, sender: ControlSender, random: () => number) {
    this.#engine = engine
    this.#blocks = blocks
    this.#sender = sender
    this.#surveyor = new Surveyor(random)
  }

  /** Requests the reports of all other members. */
  begin(): void {
    this.#sender.send(null, 0, NO_RANK, this.#surveyor.request(this.#sender.controlBytes))
  }

  /** A request arrived in a packet of `bytes`. */
  answer({ nonce }: tutti.Survey.$Properties, bytes: number, from: Endpoint, nowMs: number): void {
    if (!this.#isDue(from, nowMs)) return
    const bytesMax = Math.min(bytes, this.#sender.controlBytes)
    this.#sender.reply(from, bytesMax, encodeReport(this.report(nowMs), nonce ?? 0, bytesMax))
  }

  received(surveyed: tutti.Surveyed.$Properties, from: Endpoint): void {
    const report = this.#surveyor.read(surveyed, from)
    if (report !== undefined) this.#engine.outbox.events.push({ type: 'report', report })
  }

  /** The report of this member itself. */
  report(nowMs: number): MemberReport {
    const { self, counters, diskFault } = this.#engine
    const { name, incarnation, endpoint } = self
    const [place, waiting] = [this.#place(nowMs), this.#waiting(nowMs)]
    const voter = place !== null && this.#engine.view.members[place.rank]?.voter === true
    return {
      name,
      incarnation,
      endpoint,
      version: PACKAGE_VERSION,
      voter,
      ...this.#engine.sealing,
      ...(diskFault && { diskFault }),
      atMs: nowMs,
      place,
      waiting,
      sending: this.#engine.sending(nowMs),
      standing: this.#engine.standing,
      ...this.#engine.seats,
      counters: reportedCounters(counters),
    }
  }

  #place(nowMs: number): MemberReport['place'] {
    const { status, self } = this.#engine
    if (!status.hasView) return null
    const { lineage, id, members } = this.#engine.view
    const rankOf = (incarnation: string | undefined) => members.findIndex(member => member.incarnation === incarnation)
    const rank = rankOf(self.incarnation)
    const leader = rankOf(status.leader(nowMs)?.incarnation)
    const next = [...members.slice(rank + 1), ...members.slice(0, rank)].map(({ name }) => name)
    return { lineage, view: id, size: members.length, rank, next, leader: leader < 0 ? null : leader }
  }

  #waiting(nowMs: number): MemberReport['waiting'] {
    const { status, slowReaders } = this.#engine
    if (!status.hasView) return withoutRemedy(status.blocker(nowMs))
    const disks = status.awaitedDisks(nowMs)
    if (disks.length > 0) return { reason: 'log', members: disks }
    const { reported } = this.#blocks
    const blocker = reported && status.blockerFor(reported, nowMs)
    if (slowReaders.length === 0 || (blocker !== null && blocker.reason !== 'window')) return withoutRemedy(blocker)
    return { reason: 'window', members: slowReaders }
  }

  #isDue({ address, port }: Endpoint, nowMs: number): boolean {
    for (const [endpoint, atMs] of this.#answeredAtMs) {
      if (nowMs - atMs >= ANSWER_MS) this.#answeredAtMs.delete(endpoint)
    }
    const endpoint = `${address} ${port}`
    if (this.#answeredAtMs.size === OBSERVERS_MAX || this.#answeredAtMs.has(endpoint)) return false
    this.#answeredAtMs.set(endpoint, nowMs)
    return true
  }
}

/** The reports of other members have no remedy either. */
const withoutRemedy = (blocker: Blocker | null): MemberReport['waiting'] =>
  blocker && { reason: blocker.reason, members: blocker.members }
