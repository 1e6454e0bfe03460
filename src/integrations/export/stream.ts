import { TuttiError } from 'tutti'
import type { Exported } from './backlog.js'

/**
 * A stream outside the group. It must reject duplicates itself, because two members may briefly write at the same time.
 */
export interface ExportStream {
  /** Identifies the export within its group. It must be the same on all members. */
  readonly name: string
  /** Resolves with the token of the last message in the stream, or with 0n if the stream is empty. */
  last(): Promise<bigint>
  /**
   * @internal Whether the latest result of `last` also counts the messages that were removed on purpose. Only then does
   * a low result prove that the stream has lost messages.
   */
  readonly isLastExact?: boolean
  /**
   * Appends the messages in order. If one of them is not appended, the later ones must not be either.
   * @returns the number of messages appended. It is less than `messages.length` if another member has written to the
   *   stream since the last call, in which case `last` is called next
   */
  append(messages: readonly Exported[]): Promise<number>
}

/** @internal The stream has lost messages, and they cannot be written again. */
export class StreamLoss extends TuttiError {
  constructor(name: string) {
    super(
      'ERR_TUTTI_FATE_UNKNOWN',
      `${name} has lost messages that it had confirmed, for example in a restart from an older snapshot. The export ` +
        'cannot write them again, and continues with later ones. Make that server sync each write to its disk',
    )
  }
}
