import type { Group, TuttiError } from 'tutti'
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
  /**
   * The topic is literal, because other packages know nothing of wildcards.
   * @param onGap  with it, the bus fills a gap from the history, and calls it if that is not possible
   */
  listen(topic: string, subscriber: SizedSubscriber, onGap?: (error: TuttiError) => void): () => void
  /** Calls the listener just before each event 'missed'. */
  onMissed(listener: () => void): () => void
  /** Leaves the channel unread. */
  pause(): () => void
  /** Resolves when the member has joined, or with undefined if it never will. */
  internals(): Promise<Pick<Group['internals'], 'after' | 'lifecycle'> | undefined>
}
