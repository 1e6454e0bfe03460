import { TuttiError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { TransferListener } from '../../runtime/transfer.js'

const POLL_MS = 100

/**
 * Tells the application that a checkpoint has replaced messages which it lacks. It may have a listener for views and
 * still be about to add one for messages, so this waits as the messages themselves would.
 * @param index  of the last message in the checkpoint
 */
export async function reportGap(
  index: number,
  remedy: string,
  { driver }: MemberContext,
  events: EventQueue,
  listener: Pick<TransferListener, 'onGap'>,
): Promise<void> {
  while (events.awaitsReader) await new Promise<void>(resolve => driver.after(POLL_MS, resolve))
  const problem = `this member misses messages, because a checkpoint has replaced those up to index ${index}`
  const accept = "To continue without them, handle this error in a listener for 'error'"
  listener.onGap(new TuttiError('ERR_TUTTI_REPLAY_INCOMPLETE', `${problem}. ${remedy}. ${accept}`))
}
