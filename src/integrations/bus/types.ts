import type { Member, Order } from 'tutti'

/** Receives the data of a topic. An error that it throws goes to the event 'error' of the group. */
export type Subscriber<T = unknown> = (data: T) => unknown

export interface PublishOptions {
  /** Keeps the value for later subscriptions, until the next retained value of the topic or `clear`. Requires total order. */
  readonly retain?: boolean | undefined
  /** Default: 'total'. Messages of different orders have no guaranteed order among each other. */
  readonly order?: Order | undefined
  /** False: the message arrives sooner, and the call resolves when it is on its way. An exclusion may lose it. Default: true. */
  readonly safe?: boolean | undefined
  /** Called if the group has excluded this member, and may not have the safe message. Default: publishes it again, so it may arrive twice. */
  readonly lost?: (() => unknown) | undefined
  /** Ends the wait with ERR_TUTTI_ABORTED. A message that is already on its way may still arrive. */
  readonly signal?: AbortSignal | undefined
}

export type ClearOptions = Pick<PublishOptions, 'signal'>

export type Overflow = 'wait' | 'drop-oldest' | 'latest'

export interface SubscribeOptions {
  /** How many messages may be unread before `overflow` applies. Default: 1,000. */
  readonly highWaterMark?: number | undefined
  /** 'wait' (default) slows the publishers, 'drop-oldest' drops messages, and 'latest' keeps the newest one of each topic. */
  readonly overflow?: Overflow | undefined
  /** Ends the subscription, and the loop over it throws ERR_TUTTI_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

export interface TopicMessage<Data = unknown, Topic extends string = string> {
  readonly topic: Topic
  readonly data: Data
  /** The publisher. That of a retained value may have left. */
  readonly from: Member
  /** True: a retained value from before the subscription began, or before this member returned from a separation. */
  readonly retained: boolean
}

/** The retained values of the matching topics, and then their messages. Leaving a loop over it closes it. */
export interface Subscription<Message = TopicMessage> extends AsyncIterableIterator<Message>, Disposable {
  /** How many messages `overflow` has dropped. */
  readonly dropped: number
  /** Ends the subscription, and discards its unread messages. */
  close(): void
}

/** The messages of those `Topics` that the pattern can match. */
export type MessageOf<Topics, Pattern extends string, Topic = keyof Topics> = Topic extends keyof Topics & string
  ? CanMatch<Topic, Pattern> extends true
    ? TopicMessage<Topics[Topic], Topic>
    : never
  : never

/** Both may be template types, in which `string` stands for any number of tokens. */
type CanMatch<Topic extends string, Pattern extends string> = string extends Topic | Pattern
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
