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
import type { RetentionModel } from './retention-model.js'

const TOPICS = ['line.a', 'line.a', 'line.b', 'line.b', 'line.a.alarm', 'news']
const PATTERNS = ['>', '>', 'line.*', 'line.>', '*.a', 'line.b', '*.*.alarm', 'quiet']
const CONSUMERS_MAX = 3

/** What the applications of one run share. */
export interface FeedStage {
  readonly random: SeededRandom
  readonly timeline: Timeline
  readonly model: LogModel
  readonly retention: RetentionModel
  readonly publications: PublishCall[]
  readonly consumers: Consumer[]
  readonly nowMs: number
  /** Whether the faults have ended, so that all consumers read at full speed. */
  readonly isCalm: boolean
  /** See `Refusal.reaches`. */
  reachesIn(view: View): number[]
}

const indexOf = (cursor: string): number => positionOf(cursor)!.index
const adviceIn = ({ message }: TuttiError): string | undefined => /from: '(\d+-[\da-f]+)'/.exec(message)?.[1]

/** One process. It publishes, and runs the consumers of its host, which resume at their stored cursors. */
export class FeedApplication implements Application {
  readonly process: HostProcess
  readonly #stage: FeedStage
  readonly #subscriptions = new Map<Consumer, CursorSubscription>()
  /** Undefined at a dedicated server. */
  #bus: TopicBus | undefined
  #pending = 0

  constructor(process: HostProcess, options: JoinOptions, stage: FeedStage) {
    this.process = process
    this.#stage = stage
    this.#open(options).catch(error => this.#onFailed(error))
  }

  get unfinished(): string | undefined {
    return this.#pending > 0 ? `waits for ${this.#pending} calls` : undefined
  }

  act(): void {
    const { random } = this.#stage
    if (!this.process.isActive || this.#bus === undefined) return
    if (random.chance(0.7)) for (let left = random.pick([1, 1, 3, 12]); left > 0; left--) this.#publish()
    else if (this.#consumers.length < CONSUMERS_MAX) this.#addConsumer()
    else this.#disturbConsumer()
  }

  /** Stops one of its consumers that has stored a cursor. */
  stopConsumer(): void {
    const consumer = [...this.#subscriptions.keys()].find(({ cursor }) => cursor !== undefined)
    if (consumer !== undefined) this.#stop(consumer)
  }

  /** Runs a consumer that is new or stopped. */
  run(consumer: Consumer): void {
    consumer.host = this.process.host
    if (this.#bus !== undefined) this.#consume(consumer)
  }

  get #consumers(): Consumer[] {
    return this.#stage.consumers.filter(({ host, isLive }) => isLive && host === this.process.host)
  }

  get #reaches(): number[] {
    return this.#stage.reachesIn(this.process.group!.view)
  }

  async #open(options: JoinOptions): Promise<void> {
    const { process } = this
    const { model } = this.#stage
    const group = await process.join(options, undefined, ports =>
      ports.log === undefined ? ports : { ...ports, log: model.tap(process.host, ports.log) },
    )
    group.on('error', error => this.#onFailed(error))
    group.on('view', ({ id, members }) => this.#note(`view ${id}: ${members.map(({ name }) => name)}`))
    if (options.witness) return
    this.#bus = new process.release.TopicBus(group)
    for (const consumer of this.#consumers) this.#consume(consumer)
  }

  #publish(): void {
    const { random, publications, model, retention, nowMs: atMs } = this.#stage
    const process = this.process.id
    const topic = random.pick(TOPICS)
    const isDurable = random.chance(0.8)
    const options: PublishOptions = { retain: random.chance(0.15), ...(!isDurable && { durable: false }) }
    const publication: PublishCall = { process, topic, atMs, loggedBytes: model.bytes, isDurable }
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
        publication.expiredUpTo = retention.expiredUpTo
        settle(error.code ?? error.message)
      },
    )
  }

  #addConsumer(): void {
    const { random, consumers } = this.#stage
    const name = `consumer ${consumers.length + 1}`
    consumers.push({ name, pattern: random.pick(PATTERNS), receipts: [], refusals: [], isLive: true })
    this.run(consumers.at(-1)!)
  }

  /** Stores the cursor of a subscription. It may then stop the consumer, and run it again or another stopped one. */
  #disturbConsumer(): void {
    const { random, consumers } = this.#stage
    if (this.#subscriptions.size === 0) return
    const [consumer, subscription] = random.pick([...this.#subscriptions])
    if (subscription.cursor !== undefined) this.#store(consumer, subscription.cursor)
    if (random.chance(0.6)) return
    this.#stop(consumer)
    if (random.chance(0.6)) this.run(random.pick(consumers.filter(({ host }) => host === undefined)))
  }

  #stop(consumer: Consumer): void {
    this.#subscriptions.get(consumer)!.close()
    this.#subscriptions.delete(consumer)
    consumer.host = undefined
    this.#note(`stops ${consumer.name} at ${consumer.cursor}`)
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
    const cursors = consumers.flatMap(({ cursor }) => cursor ?? [])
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
    if (consumer.cursor === undefined && beginning?.is === 'start')
      beginning.index = Math.min(this.#stage.retention.expiredUpTo, ...this.#reaches)
    consumer.cursor = cursor
  }

  #onRefused(consumer: Consumer, subscription: CursorSubscription, error: TuttiError): void {
    const { process } = this
    const { model, retention, nowMs } = this.#stage
    if (!process.isRunning || isRefusalOfLeaver(error, process)) return
    if (this.#subscriptions.get(consumer) !== subscription) return
    const position = subscription.cursor === undefined ? undefined : positionOf(subscription.cursor)
    const advice = adviceIn(error)
    consumer.refusals.push({
      process: process.id,
      atMs: nowMs,
      code: error.code,
      index: position?.index,
      reaches: this.#reaches,
      expiredUpTo: retention.expiredUpTo,
      sharedUpTo: position === undefined ? Infinity : model.sharedUpTo(position.tag),
      advice: advice === undefined ? undefined : indexOf(advice),
    })
    this.#note(`${consumer.name} is refused: ${error.message}`)
    this.#subscriptions.delete(consumer)
    if (advice === undefined) consumer.isLive = false
    else this.#rewind(consumer, advice)
  }

  /** Undoes what the consumer has got after that cursor, and continues from there. */
  #rewind(consumer: Consumer, cursor: string): void {
    const index = indexOf(cursor)
    consumer.cursor = cursor
    consumer.receipts = consumer.receipts.filter(receipt => receipt.index <= index)
    if (consumer.receipts.length === 0) consumer.beginning = { is: 'cursor', index }
    if (!this.process.isLeaving) this.#consume(consumer)
  }

  #note(text: string): void {
    if (this.process.isRunning) this.#stage.timeline.note(this.process.id, text)
  }

  #onFailed(error: TuttiError): void {
    if (this.process.isRunning && !isRefusalOfLeaver(error, this.process))
      this.#stage.timeline.onFailed(this.process.id, error)
  }
}
