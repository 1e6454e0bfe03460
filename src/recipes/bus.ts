import { EventEmitter } from 'node:events'
import { type Channel, type Group, TuttiError } from 'tutti'
import { bound } from '../base/async-scope.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import { type BentocacheBus, bentocacheBus } from '../integrations/caches/bentocache.js'
import type { CacheableCache } from '../integrations/caches/cacheable/cache.js'
import { shareCache } from '../integrations/caches/cacheable.js'
import { type PubSub, pubSub } from '../integrations/graphql.js'
import { encodeValue, MESSAGE, withWriter } from '../services/msgpack/index.js'
import { OPEN_REQUESTS_MAX } from '../services/requests/limit.js'
import type { AdaptedBus, Fallbacks } from './bus/adapted-bus.js'
import { raise } from './bus/gap-repair.js'
import { LogSubscription } from './bus/log-subscription.js'
import {
  checkBusOptions,
  checkClearOptions,
  checkPublishOptions,
  checkRequestOptions,
  checkRespondArguments,
  checkSubscribeOptions,
  TOTAL_AND_SAFE,
} from './bus/options.js'
import { checkLiteralTopic, checkPattern, checkRequestTopic, checkRetainedTopic } from './bus/patterns.js'
import { TopicPublisher } from './bus/publisher.js'
import { type Audience, Receiver } from './bus/receiver.js'
import { requestFrame } from './bus/requests/codec.js'
import { LateFailures } from './bus/requests/late-failures.js'
import { Requester, requestAfterJoin, TIMEOUT_MS } from './bus/requests/requester.js'
import { TopicResponder } from './bus/requests/responder.js'
import type {
  AnyRequests,
  ArgumentsOf,
  HandlerOf,
  ReplyOf,
  RequestHandler,
  RequestOptions,
  Responder,
  RespondOptions,
} from './bus/requests/types.js'
import { Routes } from './bus/routes.js'
import { type SubscriptionHost, TopicSubscription } from './bus/subscription.js'
import type {
  BusOptions,
  CallbackOptions,
  CallbackSubscription,
  ClearOptions,
  CursorMessage,
  CursorSubscription,
  HistoryOptions,
  MessageOf,
  PublishOptions,
  SizedSubscriber,
  SubscribeOptions,
  Subscriber,
  Subscription,
} from './bus/types.js'
import { hasCode, type ReportFailure, reporter, warnOfFailure } from './reporter.js'

export type { RequestHandler, RequestOptions, Responder, RespondOptions, TopicRequest } from './bus/requests/types.js'
export type {
  BusOptions,
  CallbackOptions,
  CallbackSubscription,
  ClearOptions,
  CursorMessage,
  CursorSubscription,
  HistoryOptions,
  PublishOptions,
  SubscribeOptions,
  Subscriber,
  Subscription,
  TopicMessage,
} from './bus/types.js'

interface BusEvents {
  /**
   * This member is in one group with the others again after a partition, an exclusion or a merge, and may have missed
   * messages. Clear any cache that depends on them. Subscriptions receive the retained values again. The event also
   * comes when a hung subscription that has skipped messages is read again. A listener accepts the gap: without one,
   * subscriptions read the missed messages from the logs, or else throw ERR_TUTTI_GAP.
   */
  missed: []
}

const NO_OPTIONS = new Set<string>()

/**
 * Publishes data to the subscribers of a topic on every member of a group, including this one. By default, all
 * subscribers receive the messages of all topics in the same order. Data may consist of plain objects, arrays, maps,
 * sets, dates, buffers, strings, numbers and booleans. A request to a topic goes to one responder, and gets its reply.
 *
 * @typeParam Topics  the type of the data by topic, such as ``{ [topic: `quotes.${string}`]: Quote }``
 * @typeParam Requests  the signature of the requests by topic, such as ``{ 'stock.count': (item: string) => number }``
 */
export class TopicBus<
  Topics extends object = Record<string, unknown>,
  Requests extends object = AnyRequests,
> extends EventEmitter<BusEvents> {
  readonly #routes = new Routes()
  readonly #subscriptions = new Set<TopicSubscription>()
  readonly #logSubscriptions = new Set<LogSubscription>()
  readonly #responders = new Set<TopicResponder>()
  readonly #group: Group | Promise<Group>
  readonly #report: ReportFailure
  readonly #publisher: TopicPublisher
  readonly #queues: boolean
  readonly #adaptersQueue: boolean
  readonly #gapListeners = new Set<() => void>()
  readonly #openRequestsMax: number
  readonly #lateFailures = new LateFailures()
  readonly #audience: Audience = {
    routes: this.#routes,
    subscriptions: this.#subscriptions,
    acceptsGaps: () => this.listenerCount('missed') > 0,
    onMissed: () => this.#onMissed(),
    review: () => this.#publisher.flush(),
  }
  readonly #feed: SubscriptionHost = {
    internals: () => this.#receiver!.channel.group.internals,
    queue: () => this.#receiver!.channel.events,
    onProgress: (subscription, hasRoom) => this.#receiver!.onProgress(subscription, hasRoom),
    onRoom: subscription => this.#receiver?.onRoom(subscription),
    onResumed: (subscription, hasSkippedPlain) => this.#receiver!.onResumed(subscription, hasSkippedPlain),
    onClosed: subscription => {
      this.#subscriptions.delete(subscription)
      this.#routes.delete(subscription)
      this.#receiver?.onClosed(subscription)
    },
    onMalformed: () => this.#receiver!.channel.countMalformed(),
  }
  /** Undefined while the member is joining. */
  #receiver: Receiver | undefined
  /** Resolves when the bus has opened or ended. */
  readonly #joining = Promise.withResolvers<void>()
  /** Undefined before the first request. */
  #requester: Requester | undefined
  /** The reason why the bus rejects further subscriptions, requests and retained values. */
  #ended: { readonly error: unknown } | undefined

  /** @param name  the name of the bus's channel. Members that use the same name share a bus */
  constructor(group: Group | Promise<Group>, name?: string, options?: BusOptions)
  constructor(group: Group | Promise<Group>, options: BusOptions)
  constructor(group: Group | Promise<Group>, second: string | BusOptions = 'bus', third: BusOptions = {}) {
    super()
    const [name, options] = typeof second === 'object' ? ['bus', second] : [second, third]
    checkBusOptions(options)
    this.#queues = options.queue ?? false
    // A web server that is cut off must keep answering.
    this.#adaptersQueue = options.queue ?? true
    this.#openRequestsMax = options.openRequestsMax ?? OPEN_REQUESTS_MAX
    this.#group = group
    this.#report = reporter(group)
    this.#publisher = new TopicPublisher(this.#report)
    if ('then' in group) group.then(joined => this.#open(joined, name)).catch(error => this.#onJoinFailed(error))
    else this.#open(group, name)
  }

  /**
   * Whether messages are delivered without delay. False while this member is still joining, or cannot reach a quorum.
   */
  get hasQuorum(): boolean {
    return this.#receiver?.channel.group.internals.reachesQuorum ?? false
  }

  /**
   * Publishes a message, and resolves when every member (with `confirm: 'majority'`, a majority of the servers) has it.
   * In a group with logs, it resolves when the message is durable. Without a quorum it waits, unless you pass
   * `queue: true`. With `safe: false` it resolves as soon as the message has been sent, which requires a quorum.
   *
   * Rejects with ERR_TUTTI_FATE_UNKNOWN if a failure hides whether the message has arrived. It is then not repeated.
   * With logs, the bus looks the message up instead, and publishes it exactly once.
   * @param options  a function is shorthand for the option `lost`
   */
  publish<Topic extends keyof Topics & string>(
    topic: Topic,
    data: Topics[Topic],
    options?: PublishOptions | (() => unknown),
  ): Promise<void> {
    // An async function would add a promise to each message.
    try {
      return this.#publish(topic, data, typeof options === 'function' ? { lost: options } : (options ?? {}))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Deletes the retained value of a topic without notifying subscribers. Resolves like `publish`. */
  async clear(topic: keyof Topics & string, options: ClearOptions = {}): Promise<void> {
    checkClearOptions(options)
    checkRetainedTopic(topic)
    this.#checkMaySend()
    const { durable, queue = this.#queues, signal } = options
    const outgoing = { content: ['clear', topic] as const, delivery: TOTAL_AND_SAFE, durable, queue, lost: undefined }
    return this.#publisher.send(outgoing, signal)
  }

  /** Calls `subscriber` for each future message on a topic without wildcards. Returns a function that unsubscribes. */
  subscribe<Topic extends keyof Topics & string, Data extends Topics[Topic]>(
    topic: Topic,
    subscriber: Subscriber<Data>,
  ): () => void
  subscribe<Data = unknown>(
    topic: string extends keyof Topics ? string : never,
    subscriber: Subscriber<Data>,
  ): () => void
  /** Like the next form, but passes the messages to `options.callback`. */
  subscribe<Pattern extends string>(
    pattern: Pattern,
    options: HistoryOptions & Pick<CallbackOptions<CursorMessage<MessageOf<Topics, Pattern>>>, 'callback'>,
  ): CallbackSubscription & Pick<CursorSubscription, 'cursor'>
  /** In a group with logs: subscribes to all topics that match a pattern, starting where `options.from` says. */
  subscribe<Pattern extends string>(
    pattern: Pattern,
    options: HistoryOptions,
  ): CursorSubscription<MessageOf<Topics, Pattern>>
  /** Like the form for a loop, but passes the messages to `options.callback`. */
  subscribe<Pattern extends string>(
    pattern: Pattern,
    options: CallbackOptions<MessageOf<Topics, Pattern>>,
  ): CallbackSubscription
  /**
   * Subscribes to all topics that match a pattern, starting with this call.
   * @param pattern  tokens separated by dots; `*` matches one token, and a final `>` matches one or more
   */
  subscribe<Pattern extends string>(
    pattern: Pattern,
    options?: SubscribeOptions,
  ): Subscription<MessageOf<Topics, Pattern>>
  subscribe(
    pattern: string,
    how: Subscriber<never> | Partial<CallbackOptions<never> & HistoryOptions> = {},
    options?: unknown,
  ): (() => void) | CallbackSubscription {
    if (typeof how !== 'function') return this.#subscribe(pattern, how as Partial<CallbackOptions>)
    rejectUnknownOptions('bus.subscribe with a callback', options, NO_OPTIONS)
    checkLiteralTopic(pattern)
    const onGap = (error: TuttiError): void => raise(this.#receiver!.channel.group, error)
    // With the wrapper, subscribing the same function twice gives two subscriptions.
    return this.#listen(pattern, data => how(data as never), onGap)
  }

  /**
   * Sends a request to one of the responders whose pattern matches the topic, and resolves with its reply. If there is
   * none, the request waits for one. It runs at most once.
   *
   * Rejects with ERR_TUTTI_NO_LISTENER if no handler has run, and with ERR_TUTTI_ANSWER if the handler threw. After
   * ERR_TUTTI_TIMEOUT, ERR_TUTTI_FATE_UNKNOWN, ERR_TUTTI_ABORTED or ERR_TUTTI_LEFT, a handler may have run.
   */
  request<Topic extends keyof Requests & string>(
    topic: Topic,
    ...args: ArgumentsOf<Requests[Topic]>
  ): Promise<ReplyOf<Requests[Topic]>>
  request(topic: string, data?: unknown, options: RequestOptions = {}): Promise<unknown> {
    // An async function would add a promise to each request.
    try {
      checkRequestTopic(topic)
      checkRequestOptions(options)
      this.#checkMaySend()
      const { timeoutMs = TIMEOUT_MS, signal } = options
      const call = { topic, frame: requestFrame(topic, data, this.#messageBytesMax), timeoutMs, signal }
      if (this.#receiver !== undefined) return this.#openRequester().request(call)
      return requestAfterJoin(call, this.#joining.promise, () => this.#openRequester())
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * Answers requests to the topics that match a pattern. Each request goes to one of the members that respond to its
   * topic. Handlers run concurrently, up to `runningMax`. When this member leaves, it waits up to 5 s for them.
   */
  respond<Pattern extends string>(
    pattern: Pattern,
    handler: HandlerOf<Requests, Pattern>,
    options?: RespondOptions,
  ): Responder
  respond(pattern: string, handler: object, options: RespondOptions = {}): Responder {
    checkPattern(pattern)
    checkRespondArguments(handler, options)
    this.#checkOpen()
    const responder = new TopicResponder(pattern, handler as RequestHandler, options, this.#lateFailures)
    const forget = (): void => void this.#responders.delete(responder)
    this.#responders.add(responder)
    responder.closed.then(forget, forget)
    if (this.#receiver !== undefined) responder.open(this.#receiver.channel)
    return responder
  }

  /** Shares the changes of a cache of `cacheable`, and returns that cache: `bus.cacheable(new Cacheable())`. */
  cacheable<Cache extends CacheableCache>(cache: Cache): Cache {
    shareCache(this.#adapted(), cache)
    return cache
  }

  /** Returns an adapter for `bentocache`: `bentostore().useL1Layer(memoryDriver()).useBus(bus.bentocache())`. */
  bentocache(): BentocacheBus {
    return bentocacheBus(this.#adapted())
  }

  /** Returns a replacement for the `PubSub` of `graphql-subscriptions`. */
  graphql(): PubSub {
    return pubSub(this.#adapted())
  }

  /**
   * Ends all subscriptions and responders. Once the running handlers have finished, it rejects the requests that have
   * not been sent. Messages that were published are still sent, and the member stays in the group.
   */
  close(): void {
    this.#ended ??= { error: new TuttiError('ERR_TUTTI_LEFT', 'this bus is closed') }
    for (const subscription of [...this.#subscriptions, ...this.#logSubscriptions]) subscription.close()
    this.#routes.removeSubscribers()
    for (const responder of this.#responders) void responder.close()
    this.#joining.resolve()
    const running = this.#runningResponder()
    if (running !== undefined) return void running.closed.then(() => this.close())
    this.#requester?.close(this.#ended.error as TuttiError)
    const receiver = this.#receiver
    if (receiver !== undefined) this.#publisher.close(() => receiver.leave(this.#audience))
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #open(group: Group, name: string): void {
    refuseForeignGroup(group)
    group.internals.scope.adopt(this)
    group.internals.onRequestLimit(this.#openRequestsMax)
    this.#receiver = Receiver.of(group.channel(name))
    this.#receiver.join(this.#audience)
    for (const subscription of this.#logSubscriptions) openEarly(subscription, this.#receiver.channel)
    this.#publisher.onJoined(this.#receiver)
    for (const responder of this.#responders) this.#openEarlyResponder(responder, this.#receiver.channel)
    this.#joining.resolve()
    if (this.#ended !== undefined) this.close()
  }

  #adapted(): AdaptedBus {
    return {
      report: this.#report,
      hasQuorum: () => this.hasQuorum,
      publish: async (topic, data, { lost, onLateFailure } = {}) =>
        this.#publish(topic, data, { durable: false, queue: this.#adaptersQueue, lost }, onLateFailure),
      listen: (topic, subscriber, onGap) => this.#listen(topic, subscriber, onGap),
      onMissed: listener => {
        this.#gapListeners.add(listener)
        return () => void this.#gapListeners.delete(listener)
      },
      pause: () => this.#receiver!.pause(),
      internals: () => this.#joining.promise.then(() => this.#receiver?.channel.group.internals),
    }
  }

  #onMissed(): void {
    if (this.#ended !== undefined) return
    for (const listener of this.#gapListeners) listener()
    this.emit('missed')
  }

  /** `respond` has returned long ago, so it cannot throw the error. */
  #openEarlyResponder(responder: TopicResponder, channel: Channel): void {
    try {
      responder.open(channel)
    } catch (error) {
      this.#report('bus.respond', error)
    }
  }

  #openRequester(): Requester {
    this.#checkMaySend()
    this.#requester ??= new Requester(this.#receiver!.channel, this.#openRequestsMax)
    return this.#requester
  }

  #onJoinFailed(error: Error): void {
    this.#ended = { error }
    this.#publisher.onJoinFailed(error)
    for (const subscription of [...this.#subscriptions, ...this.#logSubscriptions]) subscription.fail(error)
    for (const responder of this.#responders) responder.fail(error)
    this.#joining.resolve()
    warnOfFailure(this.#group, 'the bus cannot open', error)
  }

  /** Undefined until the member has joined. */
  get #messageBytesMax(): number | undefined {
    return this.#receiver?.channel.group.internals.messageBytesMax
  }

  #checkOpen(): void {
    if (this.#ended !== undefined) throw this.#ended.error
  }

  /** Nothing tells the calls of a handler from others. So a closed bus accepts all calls while a handler is running. */
  #checkMaySend(): void {
    if (this.#ended !== undefined && this.#runningResponder() === undefined) throw this.#ended.error
  }

  #runningResponder(): TopicResponder | undefined {
    return [...this.#responders].find(({ isRunning }) => isRunning)
  }

  #publish(
    topic: string,
    data: unknown,
    options: PublishOptions,
    onLateFailure?: Fallbacks['onLateFailure'],
  ): Promise<void> {
    const delivery = checkPublishOptions(options)
    const { retain, durable, queue = this.#queues, signal } = options
    const lost = options.lost && bound(options.lost)
    this.#receiver?.readAhead.onPublished()
    if (retain) {
      checkRetainedTopic(topic)
      this.#checkMaySend()
      const value = encodeValue(data, MESSAGE, this.#messageBytesMax)
      return this.#publisher.send({ content: ['retain', topic, value], delivery, durable, queue, lost }, signal)
    }
    return withWriter(writer => {
      writer.write([topic, data], MESSAGE, this.#messageBytesMax)
      const offered = delivery.safe ? undefined : this.#publisher.offer(writer, delivery)
      return (
        offered ??
        this.#publisher.send({ content: writer.sharedBytes(), delivery, durable, queue, lost, onLateFailure }, signal)
      )
    })
  }

  #listen(topic: string, subscriber: SizedSubscriber, onGap?: (error: TuttiError) => void): () => void {
    const reader = bound(subscriber)
    this.#receiver?.onSubscriber(reader)
    return this.#routes.addSubscriber(topic, reader, onGap)
  }

  #subscribe(pattern: string, options: Partial<CallbackOptions>): Subscription {
    checkPattern(pattern)
    checkSubscribeOptions(options)
    this.#checkOpen()
    if ('from' in options) return this.#subscribeFrom(pattern, options as HistoryOptions)
    const subscription = new TopicSubscription(pattern, options, this.#feed)
    this.#subscriptions.add(subscription)
    this.#routes.add(subscription)
    this.#receiver?.start(subscription)
    if (options.callback !== undefined) void this.#readInto(subscription, options.callback)
    return subscription
  }

  #subscribeFrom(pattern: string, options: HistoryOptions & Partial<CallbackOptions>): Subscription {
    const subscription = new LogSubscription(
      pattern,
      options,
      (): void => void this.#logSubscriptions.delete(subscription),
    )
    try {
      if (this.#receiver !== undefined) subscription.open(this.#receiver.channel)
    } catch (error) {
      subscription.close()
      throw error
    }
    this.#logSubscriptions.add(subscription)
    if (options.callback !== undefined) void this.#readInto(subscription, options.callback)
    return subscription
  }

  async #readInto(
    subscription: TopicSubscription | LogSubscription,
    callback: CallbackOptions['callback'],
  ): Promise<void> {
    try {
      for await (const message of subscription) {
        try {
          const result = callback(message)
          if (result !== undefined) await result
        } catch (error) {
          this.#receiver!.channel.outlet.onMessageFailed(error, subscription.subject)
        }
      }
    } catch (error) {
      // An abort is the application's own wish, and a failed `join` has been reported.
      if (this.#ended === undefined && !hasCode(error, 'ERR_TUTTI_ABORTED')) this.#report('bus.subscribe', error)
    }
  }
}

/** `subscribe` has returned long ago, so the loop gets the error. */
function openEarly(subscription: LogSubscription, channel: Channel): void {
  try {
    subscription.open(channel)
  } catch (error) {
    subscription.fail(error)
  }
}
