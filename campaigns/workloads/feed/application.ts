import type { TuttiError } from '../../../src/base/errors.js'
import type { View } from '../../../src/base/types.js'
import type { CursorSubscription, HistoryOptions, PublishOptions, TopicBus } from '../../../src/recipes/bus.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { positionOf } from '../../../src/services/feed/cursor.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { isDiskFailure, isRefusalOfLeaver } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import { type Consumer, dataOf, numberIn, type PublishCall } from './history.js'
import type { LogModel } from './log-model.js'

const TOPICS = ['line.a', 'line.a', 'line.b', 'line.b', 'line.a.alarm', 'news']
const PATTERNS = ['>', '>', 'line.*', 'line.>', '*.a', 'line.b', '*.*.alarm', 'quiet']
const CONSUMERS_MAX = 3
/** How long a consumer waits for an upgraded server. */
const RETRY_MS = 500

/** What the applications of one run share. */
export interface FeedStage {
  readonly random: SeededRandom
  readonly timeline: Timeline
  readonly model: LogModel
  readonly publications: PublishCall[]
  /** By host. */
  readonly consumers: Map<string, Consumer[]>
  readonly nowMs: number
  /** Whether the faults have ended, so that all consumers read at full speed. */
  readonly isCalm: boolean
  /** See `Refusal.reaches`. */
  reachesIn(view: View): number[]
}

const indexOf = (cursor: string): number => positionOf(cursor)!.index

/** One process. It publishes, and runs the consumers of its host, which resume at their stored cursors. */
export class FeedApplication implements Application {
  readonly process: HostProcess
  readonly #stage: FeedStage
  readonly #consumers: Consumer[]
  readonly #subscriptions = new Map<Consumer, CursorSubscription>()
  /** Undefined at a dedicated server. */
  #bus: TopicBus | undefined
  #pending = 0

  constructor(process: HostProcess, options: JoinOptions, stage: FeedStage) {
    this.process = process
    this.#stage = stage
    this.#consumers = stage.consumers.getOrInsert(process.host, [])
    this.#open(options).catch(error => this.#onFailed(error))
  }

  get unfinished(): string | undefined {
    return this.#pending > 0 ? `waits for ${this.#pending} calls` : undefined
  }

  act(): void {
    const { random } = this.#stage
    if (!this.process.isActive || this.#bus === undefined) return
    if (random.chance(0.7)) for (let left = random.pick([1, 1, 3, 12]); left > 0; left--) this.#publish()
    else if (this.#consumers.filter(({ isLive }) => isLive).length < CONSUMERS_MAX) this.#addConsumer()
    else this.#disturbConsumer()
  }

  get #reaches(): number[] {
    return this.#stage.reachesIn(this.process.group!.view)
  }

  async #open(options: JoinOptions): Promise<void> {
    const { process } = this
    const { model } = this.#stage
    const group = await process.join(options, undefined, ports =>
      ports.log === undefined ? ports : { ...ports, log: model.tap(ports.log) },
    )
    group.on('error', error => this.#onFailed(error))
    group.on('view', ({ id, members }) => this.#note(`view ${id}: ${members.map(({ name }) => name)}`))
    if (options.witness) return
    this.#bus = new process.release.TopicBus(group)
    for (const consumer of this.#consumers) if (consumer.isLive) this.#consume(consumer)
  }

  #publish(): void {
    const { random, publications, nowMs: atMs } = this.#stage
    const process = this.process.id
    const topic = random.pick(TOPICS)
    const isDurable = random.chance(0.8)
    const options: PublishOptions = { retain: random.chance(0.15), ...(!isDurable && { durable: false }) }
    const publication: PublishCall = { process, topic, atMs, isDurable }
    const number = publications.push(publication) - 1
    const data = dataOf(number, random.pick([10, 10, 100, 300, 300, 3_000]))
    const settle = (outcome: string): void => {
      this.#pending--
      if (this.process.isRunning) publication.outcome = outcome
      this.#note(`message ${number}: ${outcome}`)
    }
    this.#note(`publishes message ${number} on ${topic} with ${JSON.stringify(options)}`)
    this.#pending++
    this.#bus!.publish(topic, data, options).then(
      () => settle('resolved'),
      (error: TuttiError) => {
        publication.cause = (error.cause as TuttiError | undefined)?.code
        publication.wasLeaving = this.process.isLeaving || isDiskFailure(error)
        settle(error.code ?? error.message)
      },
    )
  }

  #addConsumer(): void {
    const name = `${this.process.host}/${this.#consumers.length + 1}`
    const pattern = this.#stage.random.pick(PATTERNS)
    const consumer: Consumer = { name, pattern, receipts: [], refusals: [], isLive: true }
    this.#consumers.push(consumer)
    this.#consume(consumer)
  }

  /** Stores the cursor of a subscription. It may then close the subscription, and resume it or not. */
  #disturbConsumer(): void {
    const { random } = this.#stage
    if (this.#subscriptions.size === 0) return
    const [consumer, subscription] = random.pick([...this.#subscriptions])
    if (subscription.cursor !== undefined) this.#store(consumer, subscription.cursor)
    if (random.chance(0.6)) return
    this.#subscriptions.delete(consumer)
    subscription.close()
    consumer.isLive = random.chance(0.5)
    if (consumer.isLive) this.#consume(consumer)
  }

  #consume(consumer: Consumer): void {
    const { random, timeline } = this.#stage
    const from = consumer.cursor ?? this.#begin(consumer)
    const highWaterMark = random.pick([undefined, undefined, 1, 4, 20])
    const subscription = this.#bus!.subscribe(consumer.pattern, { from, highWaterMark })
    const what = `${consumer.name} to ${consumer.pattern} from ${JSON.stringify(from)}, highWaterMark ${highWaterMark}`
    timeline.count(this.process.id, 'subscriptions', what)
    this.#subscriptions.set(consumer, subscription)
    this.#read(consumer, subscription, random.pick([0, 0, 0, 3, 40]))
      .catch(error => this.#onRefused(consumer, subscription, error))
      .catch(error => this.#onFailed(error))
  }

  /** Draws the start of a consumer that has no cursor yet. */
  #begin(consumer: Consumer): HistoryOptions['from'] {
    const { random, nowMs, consumers } = this.#stage
    const kind = random.pick(['start', 'now', 'age', 'date', 'cursor'] as const)
    const cursors = [...consumers.values()].flat().flatMap(({ cursor }) => cursor ?? [])
    if (kind === 'cursor' && cursors.length > 0) {
      consumer.cursor = random.pick(cursors)
      consumer.beginning = { is: 'cursor', index: indexOf(consumer.cursor) }
      return consumer.cursor
    }
    if (kind === 'start' || kind === 'cursor') {
      consumer.beginning = { is: 'start', index: Infinity }
      return 'start'
    }
    const ageMs = kind === 'now' ? 0 : random.pick([200, 2_000, 6_000, 60_000])
    consumer.beginning = { is: 'time', atMs: nowMs - ageMs }
    if (kind === 'date') return new Date(this.process.group!.internals.clock.timeOfDay() - ageMs)
    return kind === 'now' ? kind : `${ageMs}ms`
  }

  async #read(consumer: Consumer, subscription: CursorSubscription, delayMs: number): Promise<void> {
    const { process } = this
    for await (const { topic, data, cursor } of subscription) {
      if (!process.isRunning || this.#subscriptions.get(consumer) !== subscription) return
      const number = numberIn(data as string)!
      consumer.receipts.push({ process: process.id, atMs: this.#stage.nowMs, index: indexOf(cursor), number, topic })
      this.#store(consumer, cursor)
      this.#note(`${consumer.name} gets message ${number} at ${cursor}`)
      if (delayMs > 0 && !this.#stage.isCalm) await process.sleep(delayMs)
    }
  }

  #store(consumer: Consumer, cursor: string): void {
    const { beginning } = consumer
    if (consumer.cursor === undefined && beginning?.is === 'start') beginning.index = Math.min(...this.#reaches)
    consumer.cursor = cursor
  }

  async #onRefused(consumer: Consumer, subscription: CursorSubscription, error: TuttiError): Promise<void> {
    const { process } = this
    const { code } = error
    if (!process.isRunning || isRefusalOfLeaver(error, process)) return
    const index = subscription.cursor === undefined ? undefined : indexOf(subscription.cursor)
    consumer.refusals.push({ process: process.id, atMs: this.#stage.nowMs, code, index, reaches: this.#reaches })
    this.#note(`${consumer.name} ends: ${error.message}`)
    this.#subscriptions.delete(consumer)
    consumer.isLive = code === 'ERR_TUTTI_UNSUPPORTED'
    if (!consumer.isLive) return
    await process.sleep(RETRY_MS)
    if (process.isRunning && !process.isLeaving) this.#consume(consumer)
  }

  #note(text: string): void {
    if (this.process.isRunning) this.#stage.timeline.note(this.process.id, text)
  }

  #onFailed(error: TuttiError): void {
    if (this.process.isRunning && !isRefusalOfLeaver(error, this.process))
      this.#stage.timeline.onFailed(this.process.id, error)
  }
}
