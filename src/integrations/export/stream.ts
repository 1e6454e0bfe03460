import type { Exported } from './backlog.js'

/** A stream outside of the group. Its own checks keep messages from coming twice, because two members may write for a moment. */
export interface ExportStream {
  /** The same at all members. Distinguishes the exports of one group. */
  readonly name: string
  /** Token of the last message in the stream; 0n: there is none. */
  last(): Promise<bigint>
  /**
   * Appends messages in this order. If one of them is not appended, the later ones must not be either.
   * @returns the number of messages that were appended. It is lower if another member has written to the stream since the last call. `last` is called then
   */
  append(messages: readonly Exported[]): Promise<number>
}
