import { bytes, count, MessageFormat, text } from '../formats.js'
import { pack } from '../msgpack/index.js'

export const STREAMS_CHANNEL = 'tutti:streams'

/** From the sender to the group, in FIFO order. `id` counts the streams of a process. */
export type StreamPart =
  | ['open', id: number, tag: number, windowBytes: number, meta: Uint8Array]
  | ['data', id: number, offset: number, chunk: Uint8Array]
  | ['end', id: number, length: number]
  | ['abort', id: number, why: string]

/** From a receiver to the sender. All but 'read' are its last. */
export type StreamReport =
  | ['read', id: number, bytes: number]
  | ['done', id: number]
  | ['discarded', id: number]
  | ['failed', id: number, why: string]

export const PARTS = new MessageFormat<StreamPart>({
  open: [count, count, count, bytes],
  data: [count, count, bytes],
  end: [count, count],
  abort: [count, text],
})

export const REPORTS = new MessageFormat<StreamReport>({
  read: [count, count],
  done: [count],
  discarded: [count],
  failed: [count, text],
})

/** A message is at most this much larger than its chunk, its meta or its text. */
export const ENVELOPE_BYTES_MAX = 40
/**
 * A receiver reports whenever it has read this share of the window. No chunk is larger, so the next one always fits
 * after a report.
 */
export const REPORTS_PER_WINDOW = 4

const REASON_BYTES_MAX = 1_000

/** Encodes a message. Its reason, if it has one, is cut to fit. */
export function encode(message: StreamPart | StreamReport, bytesMax: number): Uint8Array {
  if (message[0] !== 'abort' && message[0] !== 'failed') return pack(message)
  const [kind, id, why] = message
  const room = new Uint8Array(Math.max(0, Math.min(REASON_BYTES_MAX, bytesMax - ENVELOPE_BYTES_MAX)))
  const { read } = new TextEncoder().encodeInto(why, room)
  return pack([kind, id, why.slice(0, read).replace(/\p{Surrogate}/gu, '\ufffd')])
}
