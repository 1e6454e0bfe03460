import type { Group } from 'tutti'
import type { ReportFailure } from '../reporter.js'
import type { Outgoing } from './pending-publish.js'
import type { SizedSubscriber } from './types.js'

/** What an adapter does if its message does not get through. */
export type Fallbacks = Partial<Pick<Outgoing, 'lost' | 'onLateFailure'>>

/** What the adapters need of a `TopicBus`. `listen`, `onMissed` and `pause` return a function that undoes them. */
export interface AdaptedBus {
  readonly report: ReportFailure
  hasQuorum(): boolean
  /** Queues the message without a quorum, unless the bus has `queue: false`. */
  publish(topic: string, data: unknown, fallbacks?: Fallbacks): Promise<void>
  /** The topic is literal, because other packages know nothing of wildcards. */
  listen(topic: string, subscriber: SizedSubscriber): () => void
  /** Calls the listener just before each event 'missed'. */
  onMissed(listener: () => void): () => void
  /** Leaves the channel unread. */
  pause(): () => void
  /** Resolves when the member has joined, or with undefined if it never will. */
  internals(): Promise<Pick<Group['internals'], 'after' | 'lifecycle'> | undefined>
}
