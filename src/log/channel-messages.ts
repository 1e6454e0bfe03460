import type { LogPort } from '../base/ports.js'
import type { Member } from '../base/types.js'
import { type ChannelId, doChecksAgree } from '../wire/channel-id.js'
import { readU32 } from '../wire/header.js'
import type { AgreedView } from '../wire/view-codec.js'
import { history } from './history.js'
import { checkIn, MESSAGES_HEAD_BYTES, senderIn } from './messages-record.js'
import type { PersistentState } from './persistent-state.js'

/** Callers decode every message, so larger reads would stall the event loop. */
const CHUNK_BYTES = 131_072

/** A message of a channel, as the log has it. */
export interface ChannelMessage {
  readonly from: Member
  readonly view: AgreedView
  readonly index: number
  readonly token: bigint
  readonly data: Uint8Array
}

/**
 * Reads the messages of a channel from the log, in total order.
 * @param range  numbers of the records
 */
export async function* channelMessages(
  port: LogPort,
  persisted: PersistentState,
  { tag, check }: ChannelId,
  { from, upTo }: { readonly from: number; readonly upTo: number },
): AsyncGenerator<ChannelMessage> {
  let position = 0
  for await (const entries of history(port, persisted, from - 1, upTo, { chunkBytes: CHUNK_BYTES })) {
    for (const { record, view, messages } of entries) {
      if (messages?.channel !== tag || view === undefined) continue
      if (check !== 0 && !doChecksAgree(check, checkIn(record))) continue
      const { rank, count, index } = messages
      let at = MESSAGES_HEAD_BYTES
      for (let i = index; i < index + count; i++) {
        const length = readU32(record.body, at)
        const data = record.body.subarray(at + 4, at + 4 + length)
        at += 4 + length
        if (i <= position) continue
        position = i
        yield { from: senderIn(view, rank), view, index: i, token: BigInt(view.tokenBase + i), data }
      }
    }
  }
}
