import type { TuttiError } from '../../../src/base/errors.js'
import type { View } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { PublishOptions, Subscription, TopicBus } from '../../../src/recipes/bus.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { THIS_RELEASE } from '../../../src/sim/release.js'
import { isRefusalOfLeaver } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import {
  type MissedEvent,
  matches,
  outcomeOf,
  type ProcessRecord,
  type PublisherStanding,
  type StrictRecord,
  type SubscriptionRecord,
  type Token,
  type TopicCall,
} from './history.js'

/** Retained values that are not safe get their own topic, because they have no common order to check against. */
const UNSAFE_TOPIC = 'q.unsafe'
const TOPICS = ['q.a', 'q.b', 'q.a.bid', 'news']
const PATTERNS = ['>', 'q.*', 'q.>', '*.a', 'q.b', '*.*.bid', '*']
const SUBSCRIPTIONS_MAX = 4

/** What the applications of one run share. */
export interface TopicsStage {
  readonly random: SeededRandom
  readonly timeline: Timeline
  readonly calls: TopicCall[]
  /**
   * How often all processes have crashed. That can undo messages that were not durable, whose places are then given
   * again.
   */
  era: number
  /** Whether the group keeps logs. */
  readonly hasLogs: boolean
  /** While the group's progress is watched, because one stalled reader may hold all senders back. */
  readsAtFullSpeed: boolean
}

interface Reader {
  readonly record: SubscriptionRecord
  readonly subscription: Subscription
  /** How many messages have arrived for the reader. `read` is how many it has read. */
  due: number
  read: number
  markedSegment: number | undefined
  /** Lets a reader that has stopped go on. */
  wake?: () => void
}

/** Publishes and subscribes in one process, and records what it sees. */
export class TopicsApplication implements Application {
  readonly process: HostProcess
  readonly record: ProcessRecord
  readonly #scene: TopicsStage
  readonly #pending = new Set<TopicCall>()
  readonly #readers = new Set<Reader>()
  #bus: TopicBus | undefined
  #segment = 0
  /** Whether the member was separated from the others, and the bus has not emitted 'missed' yet. */
  #isSeparated = false
  #quorumLosses = 0
  #token: Token | undefined
  #hasCopy = false
  #isCalm = false

  constructor(process: HostProcess, options: JoinOptions, scene: TopicsStage) {
    this.process = process
    this.#scene = scene
    this.record = {
      id: process.id,
      receipts: [],
      subscriptions: [],
      strict: [],
      life: 0,
      gaps: [],
      isFinal: false,
    }
    process
      .join(options)
      .then(group => this.#open(group))
      .catch(error => scene.timeline.onFailed(process.id, error))
  }

  get unfinished(): string | undefined {
    if (this.#pending.size > 0) return `waits for ${this.#pending.size} calls`
    if (this.#isSeparated) return "has not emitted 'missed'"
    const behind = [...this.#readers].find(each => this.#isCalm && unreadOf(each) > 0)
    return behind && `has not read all of ${behind.record.pattern}`
  }

  onStopped(): void {
    for (const call of this.#pending) call.outcome = 'ended'
    // Its messages may have been delivered in part.
    this.record.life++
  }

  act(): void {
    const { random } = this.#scene
    if (!this.process.isActive || this.#bus === undefined) return
    if (random.chance(0.7)) for (let left = random.pick([1, 1, 3, 8]); left > 0; left--) this.#publishAny()
    else if (this.#readers.size < SUBSCRIPTIONS_MAX) this.#subscribeAny()
    else this.#unsubscribe(random.pick([...this.#readers]))
  }

  /** Makes all readers read at full speed, because the faults have ended. */
  calm(): void {
    this.#isCalm = true
    this.wakeReaders()
  }

  wakeReaders(): void {
    for (const { wake } of this.#readers) wake?.()
  }

  /** Makes calls of every kind, which must succeed. */
  publishLast(): void {
    this.#call('retain', 'news', {})
    this.#call('plain', 'q.a', {})
  }

  /** Reads the final retained values. */
  subscribeLast(): void {
    this.#subscribe('>', 'wait', 1_000, 0)
  }

  /** Ends the retained values of `subscribeLast`. */
  publishEnd(): void {
    this.#call('plain', 'q.b', {})
  }

  finish(): void {
    this.record.isFinal = true
    for (const record of this.record.strict) record.isComplete = !record.hasThrown
    for (const { record, subscription } of this.#readers)
      Object.assign(record, { isComplete: true, dropped: subscription.dropped })
  }

  #open(group: Group): void {
    const { id, release } = this.process
    const scene = this.#scene
    const bus = new release.TopicBus(group)
    const era = BigInt(scene.era)
    let token: Token | undefined
    let view = 0
    // Note the token before the bus calls the subscribers.
    group.channel('bus').prependListener('message', message => {
      token = message.token && (era << 64n) + message.token
      view = message.view
    })
    for (const topic of [...TOPICS, UNSAFE_TOPIC])
      bus.subscribe<number>(topic, data => this.#onMessage(data, topic, token, view))
    let gap: MissedEvent = { lineage: group.view.lineage, view: group.view.id, hasRejoined: false }
    // After a pause, the event for one separation can come when the next has begun already.
    let separatedIn: View | undefined
    group.channel('bus').prependListener('view', ({ lineage, id }, { stayed }) => {
      gap = { lineage, view: id, hasRejoined: stayed.length === 0 }
      this.#isSeparated ||= stayed.length === 0
    })
    bus.on('missed', () => {
      this.#segment++
      this.record.gaps.push(gap)
      this.#isSeparated = separatedIn?.lineage === gap.lineage && separatedIn.id >= gap.view
      scene.timeline.count(id, 'separations')
    })
    const watchLife = (): void => {
      const { signal } = group
      if (!signal.aborted) signal.addEventListener('abort', separated)
    }
    const separated = (): void => {
      this.record.life++
      this.#isSeparated = true
      separatedIn = group.view
      queueMicrotask(watchLife)
    }
    watchLife()
    group.on('message', () => {})
    group.on('blocked', reason => reason === 'no-quorum' && this.#quorumLosses++)
    group.on('quorum', () => this.#quorumLosses++)
    group.on('error', error => this.process.isRunning && this.#onLateFailure(error))
    this.#bus = bus
    if (release === THIS_RELEASE && scene.random.chance(0.7)) {
      const strictBus = new release.TopicBus(group)
      for (const delayMs of [0, 2])
        this.#readStrictly(strictBus, delayMs).catch(error => scene.timeline.onFailed(id, error))
    }
    if (scene.random.chance(0.8)) this.#subscribeAny()
    if (scene.random.chance(0.5)) this.act()
  }

  /**
   * Handles the failure of a call that has already resolved for lack of a quorum, which the group reports as an event.
   */
  #onLateFailure(error: TuttiError): void {
    if (!isRefusalOfLeaver(error, this.process)) this.#scene.timeline.onFailed(this.process.id, error)
  }

  #onMessage(id: number, topic: string, token: Token | undefined, view: number): void {
    const { order, safe } = this.#scene.calls[id]
    this.record.receipts.push({ id, topic, token, view, life: this.record.life, segment: this.#segment })
    if (order === 'total' && safe) this.#token = token
    this.#scene.timeline.count(this.process.id, 'messages received', `${id} at ${token}`)
    for (const reader of this.#readers) {
      if (!matches(reader.record.pattern, topic)) continue
      reader.due++
      const isBounded = reader.record.overflow !== 'wait' || !this.#isSeparated
      if (isBounded) reader.record.unreadMax = Math.max(reader.record.unreadMax, unreadOf(reader))
    }
  }

  #publishAny(): void {
    const { random } = this.#scene
    const topic = random.pick(TOPICS)
    const draw = random.below(20)
    if (draw < 7) this.#call('plain', topic, {})
    else if (draw < 15) this.#call('retain', topic, {})
    else if (draw < 16) this.#call('retain', UNSAFE_TOPIC, { safe: false })
    else if (draw < 19) this.#call('plain', topic, { order: random.pick(['fifo', 'total'] as const), safe: false })
    else {
      this.#call('clear', topic, {})
      this.#call('plain', topic, {})
    }
  }

  #call(kind: TopicCall['kind'], topic: string, { order = 'total', safe = true }: PublishOptions): void {
    const { calls } = this.#scene
    const { id: process, host } = this.process
    const bus = this.#bus!
    const id = calls.length
    const step = this.#scene.timeline.count(
      process,
      `calls: ${kind}`,
      `${id} on ${topic}, ${order}${safe ? ', safe' : ''}`,
    )
    const { life } = this.record
    const after = this.#token
    const awaitsQuorum = safe && kind !== 'clear' && this.#scene.random.chance(0.5)
    const call: TopicCall = {
      id,
      process,
      host,
      kind,
      topic,
      order,
      safe,
      awaitsQuorum,
      isLookedUp: safe && this.#scene.hasLogs,
      mustYield: this.#hasCopy && !awaitsQuorum,
      step,
      after,
      life,
      isCalm: this.#isCalm,
    }
    const standing = (): PublisherStanding => ({
      hasQuorum: bus.hasQuorum,
      quorumLosses: this.#quorumLosses,
      life: this.record.life,
    })
    const atCall = { ...standing(), hasQuorum: bus.hasQuorum && !this.#isSeparated }
    const end = (outcome: string): void => {
      this.#pending.delete(call)
      call.outcome ??= outcome
      call.hosts = this.process.group!.view.members.map(({ name }) => name)
      this.#hasCopy ||= kind === 'retain' && outcome === 'confirmed'
      this.#scene.timeline.count(process, `calls that ended as ${outcome.split(':')[0]}`, `${id}`)
    }
    calls.push(call)
    this.#pending.add(call)
    const options = { retain: kind === 'retain', order, safe, queue: !awaitsQuorum }
    const result = kind === 'clear' ? bus.clear(topic, { queue: true }) : bus.publish(topic, id, options)
    result.then(
      () => end(outcomeOf(atCall, standing())),
      (error: TuttiError) => {
        // A member that has closed cannot look its messages up, and gives that as the cause.
        const refusals = [error, (error.cause ?? error) as TuttiError]
        const hasEnded = this.process.isLeaving || refusals.some(each => isRefusalOfLeaver(each, this.process))
        end(hasEnded ? 'ended' : `${error.code}: ${error.message}`)
      },
    )
  }

  #subscribeAny(): void {
    const { random } = this.#scene
    const overflow = random.pick(['wait', 'wait', 'drop-oldest', 'latest'] as const)
    // A reader that has stopped must slow nobody.
    const delayMs = random.pick(overflow === 'wait' ? [0, 0, 2, 10] : [0, 10, Number.POSITIVE_INFINITY])
    this.#subscribe(random.pick(PATTERNS), overflow, random.pick([1, 3, 1_000]), delayMs)
  }

  #subscribe(pattern: string, overflow: SubscriptionRecord['overflow'], highWaterMark: number, delayMs: number): void {
    const begin = this.record.receipts.length
    const gaps = this.#scene.random.pick(['option', 'event'] as const)
    const missed = (): void => {
      reader.markedSegment = this.#segment
      this.#scene.timeline.count(this.process.id, 'gaps marked', pattern)
    }
    const record = { pattern, overflow, highWaterMark, gaps, begin, segment: this.#segment }
    const reader: Reader = {
      record: { ...record, yields: [], dropped: 0, unreadMax: 0, isComplete: false },
      subscription: this.#bus!.subscribe(pattern, { overflow, highWaterMark, ...(gaps === 'option' && { missed }) }),
      markedSegment: gaps === 'option' ? this.#segment : undefined,
      due: 0,
      read: 0,
    }
    this.#scene.timeline.count(this.process.id, 'subscriptions', `${pattern}, ${overflow}, ${highWaterMark}`)
    this.record.subscriptions.push(reader.record)
    this.#readers.add(reader)
    this.#read(reader, delayMs).catch(error => this.#scene.timeline.onFailed(this.process.id, error))
  }

  /** Reads without accepting gaps, and subscribes again when the subscription has thrown at one. */
  async #readStrictly(bus: TopicBus, delayMs: number): Promise<void> {
    const { random, timeline } = this.#scene
    const [pattern, highWaterMark] = [random.pick(PATTERNS), random.pick([1, 3, 1_000])]
    const record: StrictRecord = {
      pattern,
      begin: this.record.receipts.length,
      ids: [],
      hasThrown: false,
      isComplete: false,
    }
    this.record.strict.push(record)
    try {
      for await (const { data, retained } of bus.subscribe(pattern, { highWaterMark })) {
        if (retained) continue
        const id = data as number
        record.ids.push(id)
        const isLive = this.record.receipts.some(receipt => receipt.id === id)
        timeline.count(
          this.process.id,
          isLive ? 'messages read strictly' : 'messages filled in',
          `${id} for ${pattern}`,
        )
        if (delayMs > 0 && !this.#isCalm && !this.#scene.readsAtFullSpeed) await this.process.sleep(delayMs)
      }
    } catch (error) {
      if ((error as TuttiError).code !== 'ERR_TUTTI_GAP') throw error
      record.hasThrown = true
      timeline.count(this.process.id, 'gaps thrown', pattern)
      return this.#readStrictly(bus, delayMs)
    }
  }

  #unsubscribe(reader: Reader): void {
    this.#readers.delete(reader)
    reader.subscription.close()
  }

  async #read(reader: Reader, delayMs: number): Promise<void> {
    const { record, subscription } = reader
    const life = this.#isSeparated ? -1 : this.record.life
    for await (const { topic, data, from, retained } of subscription) {
      const figure = retained ? 'retained values read' : 'messages read'
      const step = this.#scene.timeline.count(this.process.id, figure, `${data} for ${record.pattern}`)
      const segments = { segment: this.#isSeparated ? undefined : this.#segment, markedSegment: reader.markedSegment }
      record.yields.push({ id: data as number, topic, from: from.name, retained, step, ...segments })
      record.dropped = subscription.dropped
      if (!retained) {
        reader.read++
        record.isStartCalm ??= life === this.record.life && record.segment === this.#segment
      }
      if (this.#isCalm || this.#scene.readsAtFullSpeed || delayMs === 0) continue
      if (delayMs < Number.POSITIVE_INFINITY) await this.process.sleep(delayMs)
      else
        await new Promise<void>(resolve => {
          reader.wake = resolve
        })
    }
  }
}

const unreadOf = ({ due, read, subscription }: Reader): number => due - read - subscription.dropped
