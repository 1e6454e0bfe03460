import type { Member } from 'tutti'
import type { CanMatch } from '../types.js'

/** The default for the type parameter `Requests` of `TopicBus`. */
export type AnyRequests = Record<string, (data: unknown) => unknown>

export interface RequestOptions {
  /** Limits the whole call, including the wait for a responder. May be `Infinity`. Default: 10,000. */
  readonly timeoutMs?: number | undefined
  /** Aborts the call with ERR_TUTTI_ABORTED. A handler that has begun sees it in its own signal. */
  readonly signal?: AbortSignal | undefined
}

export interface RespondOptions {
  /** How many handlers may run at once. Further requests wait at this member. Default: `Infinity`. */
  readonly runningMax?: number | undefined
  /** Closes the responder. */
  readonly signal?: AbortSignal | undefined
}

export interface TopicRequest<Topic extends string = string> {
  readonly topic: Topic
  /** The caller. */
  readonly from: Member
  /** Is aborted when the caller no longer waits for the reply. Pass it to `fetch`, or to a nested request. */
  readonly signal: AbortSignal
}

/** Returns the reply. If it throws, the request rejects with ERR_TUTTI_ANSWER. */
export type RequestHandler<Data = unknown, Reply = unknown, Topic extends string = string> = (
  data: Data,
  request: TopicRequest<Topic>,
) => Reply | PromiseLike<Reply>

export interface Responder extends AsyncDisposable {
  /** Leaves new requests to other responders, and also the waiting ones if there is another. Returns `closed`. */
  close(): Promise<void>
  /** Resolves when the responder has been closed, and its handlers have finished. */
  readonly closed: Promise<void>
}

/** The arguments of `request` after the topic. A request without data may omit them. */
export type ArgumentsOf<Signature> =
  undefined extends DataOf<Signature>
    ? [data?: DataOf<Signature>, options?: RequestOptions]
    : [data: DataOf<Signature>, options?: RequestOptions]

type DataOf<Signature> = Signature extends (...args: infer Args) => unknown
  ? Args extends []
    ? undefined
    : Args[0]
  : never

export type ReplyOf<Signature> = Signature extends (...args: never[]) => infer Reply ? Awaited<Reply> : never

/** The handler for those `Requests` that the pattern can match. If there are none, the type error says so. */
export type HandlerOf<Requests, Pattern extends string, Topic = Matching<Requests, Pattern>> = [Topic] extends [never]
  ? { readonly error: `no topic of the bus's requests matches ${Pattern}` }
  : RequestHandler<DataOf<Requests[Topic & keyof Requests]>, ReplyOf<Requests[Topic & keyof Requests]>, Topic & string>

type Matching<Requests, Pattern extends string, Topic = keyof Requests> = Topic extends string
  ? CanMatch<Topic, Pattern> extends true
    ? Topic
    : never
  : never
