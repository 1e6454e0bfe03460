import type { Member, Order } from 'tutti'

/** Receives the data of a message. If it throws, the group emits 'error'. */
export type Subscriber<T = unknown> = (data: T) => unknown

export interface BusOptions {
  /** The default for the option `queue`. Default: false for `publish` and `clear`, and true for the adapters. */
  readonly queue?: boolean | undefined
  /** How many requests can be open at each responder. Further ones wait. May be `Infinity`. Default: 256. */
  readonly openRequestsMax?: number | undefined
}

export interface PublishOptions {
  /** Keeps the value for future subscriptions, until it is replaced or cleared. Requires total order. */
  readonly retain?: boolean | undefined
  /** Default: 'total'. Messages sent with different orders are not ordered relative to each other. */
  readonly order?: Order | undefined
  /**
   * If false, the message arrives sooner, and the call resolves as soon as it has been sent. It may be lost if the
   * group excludes this member. Default: true.
   */
  readonly safe?: boolean | undefined
  /**
   * The call resolves when a quorum has the message on disk, so that no crash can undo it. It needs logs and a safe
   * message. Default: true wherever it is possible.
   */
  readonly durable?: boolean | undefined
  /**
   * What a safe message does without a quorum. If false, the call waits until every member (with `confirm: 'majority'`,
   * a majority of the servers) has the message. If true, the message waits in memory, and the call resolves as soon as
   * the message fits into the queue of 64 MiB. It may then be lost, or arrive twice in a group without logs. Default:
   * the option of the bus.
   */
  readonly queue?: boolean | undefined
  /**
   * Called if the group has excluded this member and may not have received the safe message. The bus then neither
   * repeats the message nor rejects the call. Also called if a queued retained value is dropped, because another member
   * has retained one for its topic meanwhile.
   */
  readonly lost?: (() => unknown) | undefined
  /** Aborts the call with ERR_TUTTI_ABORTED. A message that has already been sent may still arrive. */
  readonly signal?: AbortSignal | undefined
}

export type ClearOptions = Pick<PublishOptions, 'durable' | 'queue' | 'signal'>

export type Overflow = 'wait' | 'drop-oldest' | 'latest'

export interface SubscribeOptions {
  /** How many messages may be unread before `overflow` applies. Default: 1,000, or fewer if they take 64 MiB. */
  readonly highWaterMark?: number | undefined
  /**
   * What happens at `highWaterMark`: 'wait' (default) slows the publishers down, 'drop-oldest' drops the oldest
   * messages, and 'latest' keeps only the newest message of each topic.
   */
  readonly overflow?: Overflow | undefined
  /**
   * Called where the sequence has a gap: after the loop has handled the messages from before a separation, and before
   * it gets the retained values again. If it throws, so does the loop. Without it, and without a listener for
   * 'missed', a subscription with 'wait' reads the gap from the logs, or else throws ERR_TUTTI_GAP.
   */
  readonly missed?: (() => void) | undefined
  /** Ends the subscription. A loop over it throws ERR_TUTTI_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

/** The options of a subscription that reads the servers' logs. It needs a group with logs. */
export interface HistoryOptions extends Pick<SubscribeOptions, 'signal'> {
  /**
   * Starts after a `cursor`, at the oldest message that the servers have ('start'), at this call ('now'), or at a time:
   * an age such as '1h', a text such as '2026-12-31T14:30Z', a Date or a `Temporal.Instant`. The subscription then
   * yields each durable message once and in order, and slows nobody down. It throws ERR_TUTTI_CURSOR rather than skip a
   * message.
   */
  readonly from: string | Date | { readonly epochMilliseconds: number }
  /**
   * How many live messages may be unread before the reader returns to the log. Default: as many as fit into the 16 MiB
   * that the subscriptions of a bus share.
   */
  readonly highWaterMark?: number | undefined
}

export interface CallbackOptions<Message = TopicMessage> extends SubscribeOptions {
  /**
   * Gets each message, as the body of a loop would. The next message waits until the promise that it returns has
   * settled. If it throws, the group emits 'error', and the subscription continues.
   */
  readonly callback: (message: Message) => unknown
}

/** A subscription whose messages go to its `callback`. */
export type CallbackSubscription = Pick<Subscription, 'dropped' | 'close' | typeof Symbol.dispose>

export interface TopicMessage<Data = unknown, Topic extends string = string> {
  readonly topic: Topic
  readonly data: Data
  /** The publisher. For a retained value, it may have left the group since. */
  readonly from: Member
  /** True for a value that was retained before the subscription started, or before this member rejoined the others. */
  readonly retained: boolean
}

/** Yields the retained values of the matching topics, and then their messages. Breaking out of a loop closes it. */
export interface Subscription<Message = TopicMessage> extends AsyncIterableIterator<Message>, Disposable {
  /** How many messages were dropped: by `overflow`, or because their topic was cleared during a separation. */
  readonly dropped: number
  /** Ends the subscription, and discards its unread messages. */
  close(): void
}

/** A message of a subscription with `from`. */
export type CursorMessage<Message = TopicMessage> = Message & {
  /** Pass it as `from` to continue after this message. */
  readonly cursor: string
}

/** A subscription with `from`. */
export interface CursorSubscription<Message = TopicMessage> extends Subscription<CursorMessage<Message>> {
  /**
   * Like the cursor of the last message that was taken, but it also passes the later ones that do not match. Undefined
   * until a server has found the start.
   */
  readonly cursor: string | undefined
}

/** The messages of those `Topics` that the pattern can match. */
export type MessageOf<Topics, Pattern extends string, Topic = keyof Topics> = Topic extends keyof Topics & string
  ? CanMatch<Topic, Pattern> extends true
    ? TopicMessage<Topics[Topic], Topic>
    : never
  : never

/** Both may be template types, in which `string` stands for any number of tokens. */
export type CanMatch<Topic extends string, Pattern extends string> = string extends Topic | Pattern
  ? true
  : Pattern extends '>'
    ? true
    : Pattern extends `${infer Wanted}.${infer Patterns}`
      ? Topic extends `${infer Token}.${infer Tokens}`
        ? TokenMatches<Token, Wanted> extends true
          ? CanMatch<Tokens, Patterns>
          : false
        : false
      : Topic extends `${string}.${string}`
        ? false
        : TokenMatches<Topic, Pattern>

type TokenMatches<Token, Wanted> = Wanted extends '*' | Token ? true : Token extends Wanted ? true : false

/** A `Subscriber` that also learns how much memory the message takes. */
export type SizedSubscriber = (data: unknown, bytes: number) => unknown
