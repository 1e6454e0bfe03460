import type { LogEntry, LogRecord } from '../base/ports.js'
import type { Member, View } from '../base/types.js'
import { CHECK_BYTES, readCheck, writeCheck } from '../wire/channel-id.js'
import { readU16, readU32, writeU16, writeU32 } from '../wire/header.js'
import { RECORD_TYPES } from './record.js'

/**
 * The header of a record of messages: rank of the sender in the last view u16, safety u16, tag of the channel u32,
 * number of messages u32, index of the first one f64. The messages follow, each after its length u32.
 *
 * The check of the channel, if there is one, comes last. A record from before 0.11 has none.
 */
export const MESSAGES_HEAD_BYTES = 20

export interface MessagesHead {
  readonly rank: number
  /** Every member of the view had the messages; 'close': every member of the next view. */
  readonly safe: true | 'close'
  /** The channel's tag, or 0 for the group itself. */
  readonly channel: number
  readonly count: number
  readonly index: number
}

/**
 * @param messages  each preceded by its length
 * @param check  0: none
 */
export function messagesRecord(
  { rank, safe, channel, count, index }: MessagesHead,
  messages: Uint8Array,
  check = 0,
): LogEntry {
  const head = Buffer.allocUnsafe(MESSAGES_HEAD_BYTES)
  writeU16(head, 0, rank)
  writeU16(head, 2, safe === true ? 1 : 2)
  writeU32(head, 4, channel)
  writeU32(head, 8, count)
  head.writeDoubleBE(index, 12)
  // A replay takes the whole rest of the group's own records for messages.
  if (check === 0 || channel === 0) return { type: RECORD_TYPES.messages, body: [head, messages] }
  const tail = Buffer.allocUnsafe(CHECK_BYTES)
  writeCheck(tail, 0, check)
  return { type: RECORD_TYPES.messages, body: [head, messages, tail] }
}

/** Where the first `count` messages of such a record end. By default, all of them. */
function endOf(body: Uint8Array, count = readU32(body, 8)): number {
  let end = MESSAGES_HEAD_BYTES
  for (let i = 0; i < count; i++) end += 4 + readU32(body, end)
  return end
}

/** The check of the channel in such a record; 0: none. */
export function checkIn({ body }: Pick<LogRecord, 'body'>): number {
  const end = endOf(body)
  return body.length - end === CHECK_BYTES ? readCheck(body, end) : 0
}

/** A copy of such a record with only its first `count` messages. */
export function firstMessagesOf(record: LogRecord, count: number): LogRecord {
  const whole = record.body
  const body = Buffer.concat([whole.subarray(0, endOf(whole, count)), whole.subarray(endOf(whole))])
  writeU32(body, 8, count)
  return { ...record, body }
}

/** The sender of such a record. In a salvaged log the record of its view may be lost, and `view` an earlier one. */
export const senderIn = ({ members }: View, rank: number): Member => members[rank] ?? members[0]

/** Reads the header of such a record. */
export function messagesHead({ body }: Pick<LogRecord, 'body'>): MessagesHead {
  return {
    rank: readU16(body, 0),
    safe: readU16(body, 2) === 1 ? true : 'close',
    channel: readU32(body, 4),
    count: readU32(body, 8),
    index: new DataView(body.buffer, body.byteOffset).getFloat64(12),
  }
}
