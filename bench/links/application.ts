import type { Group, JoinOptions, Message } from 'tutti'
import { dueMsOf, type FeedLatency, FeedMeter, feedMessage, serialOf } from './feed-meter.js'
import { Meter, type MeterReading, SMALL_BYTES, SMALL_INTERVAL_MS, smallMessage, type TrafficSource } from './meter.js'
import { isFeed, LATER_MS, type LinkScenario, startersOf } from './scenario.js'

/** A clock that all members share. */
export interface LinkClock {
  now(): number
  after(ms: number, act: () => void): void
}

export interface MemberReading extends MeterReading {
  /** The incarnations of living members that were removed from its views. */
  readonly removed: readonly string[]
  /** How often it was told that the group has no leader. */
  readonly leaderLosses: number
  /** Its own bulk payload that it has delivered. */
  readonly sentBytes?: number
  /** In a feed: the latency of the senders' messages here, or that of each member's replies. */
  readonly feeds?: readonly FeedReading[]
}

export interface FeedReading extends FeedLatency {
  /** The rank of the member that has received the feed. */
  readonly receiver: number
}

type Received = Message<'message'> | Message<'told'>

export const ranksBelow = (count: number): number[] => Array.from({ length: count }, (_, rank) => rank)

export const memberName = (rank: number): string => `m${rank}`

/** Returns undefined for a member that sends no small messages. */
export function sourceOf(scenario: LinkScenario, rank: number): TrafficSource | undefined {
  if (isFeed(scenario)) return undefined
  return rank === 0 ? 'sender' : rank === scenario.senders ? 'other' : undefined
}

/** The host of a member of the rival group. Its senders take the hosts after those of the first group. */
export const rivalHostOf = ({ members, senders }: LinkScenario, rank: number): number => (rank + senders) % members

/** The rival starts later, and is measured in the same period. */
export const asRival = (scenario: LinkScenario): LinkScenario => ({
  ...scenario,
  warmUpMs: scenario.warmUpMs - LATER_MS,
})

/** The runner adds the options of the network, and the keys of a Byzantine group. */
export function joinOptionsOf(scenario: LinkScenario, rank: number): JoinOptions & { name: string } {
  const { order, votersMax, mode } = scenario
  const options = { name: memberName(rank), waiting: () => {} }
  if (mode === 'byzantine') return options
  return {
    ...options,
    expect: startersOf(scenario),
    order,
    safe: scenario.isSafe,
    quorumMin: 1,
    votersMax,
    secret: mode === 'sealed' ? 'the secret of a benchmark' : undefined,
  }
}

/**
 * The program of one member. At full rate, the first sender and the first member that sends no bulk data also send
 * small messages.
 */
export class LinkApplication {
  readonly #group: Group
  readonly #scenario: LinkScenario
  readonly #rank: number
  readonly #clock: LinkClock
  readonly #startMs: number
  readonly #meter: Meter
  readonly #feedMeter: FeedMeter
  /** Undefined if this member sends no small messages. */
  readonly #source: TrafficSource | undefined
  readonly #removed: string[] = []
  #leaderLosses = 0
  #sentBytes = 0
  #isStopped = false

  /** @param startMs  when all members begin to send */
  constructor(group: Group, scenario: LinkScenario, rank: number, clock: LinkClock, startMs: number) {
    this.#group = group
    this.#scenario = scenario
    this.#rank = rank
    this.#clock = clock
    this.#startMs = startMs
    this.#meter = new Meter(startMs, scenario)
    this.#feedMeter = new FeedMeter(startMs, scenario)
    this.#source = sourceOf(scenario, rank)
    // An excluded member reports its lost messages as errors. The exclusion itself is counted.
    group.on('error', () => {})
    const dead = scenario.hasDeath ? memberName(scenario.members - 1) : undefined
    group.on('view', (_, { left }) => {
      for (const { name, incarnation } of left) if (name !== dead) this.#removed.push(incarnation)
    })
    group.on('leader', leader => {
      if (leader === undefined) this.#leaderLosses++
    })
    group.on('message', message => (isFeed(scenario) ? this.#receiveFeed(message) : this.#receive(message)))
    group.on('told', message => (isFeed(scenario) ? this.#time(message) : this.#receive(message)))
    clock.after(Math.max(0, startMs - clock.now()), () => this.#start())
  }

  /** Call it after the measurement. */
  stop(): MemberReading {
    this.#isStopped = true
    const views = { removed: [...this.#removed], leaderLosses: this.#leaderLosses }
    if (isFeed(this.#scenario)) return { ...this.#meter.read([]), ...views, feeds: this.#readFeeds() }
    const sources = ranksBelow(this.#scenario.members).flatMap(rank => sourceOf(this.#scenario, rank) ?? [])
    const expected = sources.filter(source => source !== this.#source)
    return { ...this.#meter.read(expected), ...views, sentBytes: this.#sentBytes }
  }

  #readFeeds(): FeedReading[] {
    const { members, senders, replyBytes } = this.#scenario
    const read = (from: number, receiver: number): FeedReading => ({
      ...this.#feedMeter.read(memberName(from)),
      receiver,
    })
    if (replyBytes === undefined) return ranksBelow(senders).map(sender => read(sender, this.#rank))
    if (this.#rank >= senders) return []
    return ranksBelow(members)
      .filter(rank => rank !== this.#rank)
      .map(rank => read(rank, rank))
  }

  #start(): void {
    if (this.#source !== undefined) this.#sendSmall(this.#source)
    if (this.#rank >= this.#scenario.senders) return
    if (isFeed(this.#scenario)) this.#feed(0)
    else if (this.#scenario.mode === 'direct') void this.#tellAll()
    else this.#offerAll()
  }

  /** Sends the message `first`, and every later one when it is due. After a late timer, that may be several batches. */
  #feed(first: number): void {
    if (this.#isStopped) return
    const { messageBytes, isOffered } = this.#scenario
    const dueMs = (serial: number): number => this.#startMs + dueMsOf(serial, this.#scenario)
    const nowMs = this.#clock.now()
    let serial = first
    // A message that fails or is refused counts as one that has not arrived.
    while (dueMs(serial) <= Math.max(nowMs, dueMs(first))) {
      const message = feedMessage(serial++, messageBytes)
      if (isOffered) this.#group.offer(message)
      else this.#group.send(message).catch(() => {})
    }
    this.#clock.after(Math.max(0, dueMs(serial) - this.#clock.now()), () => this.#feed(serial))
  }

  #receiveFeed(message: Received): void {
    const { from, data } = message
    const { replyBytes } = this.#scenario
    if (replyBytes === undefined) this.#time(message)
    if (from.name === this.#group.self.name) return
    this.#meter.bulk(data.length, this.#clock.now())
    if (replyBytes !== undefined) this.#group.tell(from, feedMessage(serialOf(data), replyBytes)).catch(() => {})
  }

  #time({ from, data }: Received): void {
    this.#feedMeter.onArrival(from.name, serialOf(data), this.#clock.now())
  }

  #receive({ from, data }: Received): void {
    if (from.name === this.#group.self.name) {
      if (data.length !== SMALL_BYTES && this.#meter.measures(this.#clock.now())) this.#sentBytes += data.length
    } else if (data.length === SMALL_BYTES) this.#meter.onSmallMessage(data, this.#clock.now())
    else this.#meter.bulk(data.length, this.#clock.now())
  }

  #sendSmall(source: TrafficSource): void {
    if (this.#isStopped) return
    this.#group.send(smallMessage(source, this.#clock.now())).catch(() => {})
    this.#clock.after(SMALL_INTERVAL_MS, () => this.#sendSmall(source))
  }

  #offerAll(): void {
    // A Byzantine group would transfer equal blocks only once.
    const data = new Uint8Array(this.#scenario.messageBytes).fill(this.#rank)
    const fields = new DataView(data.buffer)
    const offer = (): void => {
      while (!this.#isStopped && this.#group.offer(data)) fields.setUint32(0, fields.getUint32(0) + 1)
    }
    this.#group.on('drain', offer)
    offer()
  }

  async #tellAll(): Promise<void> {
    const data = new Uint8Array(this.#scenario.messageBytes)
    const to = memberName(this.#scenario.members - 1)
    // `tell` rejects at once while the receiver is excluded.
    const pause = (): Promise<void> => new Promise(resolve => this.#clock.after(SMALL_INTERVAL_MS, resolve))
    while (!this.#isStopped) await this.#group.tell(to, data).catch(pause)
  }
}
