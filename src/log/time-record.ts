import type { TimeMark } from '../base/archive.js'
import type { LogEntry } from '../base/ports.js'
import { RECORD_TYPES } from './record.js'

/** The body is the time f64, and the index f64. */
export const TIME_BYTES = 16

export function timeRecord({ ms, index }: TimeMark): LogEntry {
  const body = Buffer.alloc(TIME_BYTES)
  body.writeDoubleBE(ms, 0)
  body.writeDoubleBE(index, 8)
  return { type: RECORD_TYPES.time, body: [body] }
}

export function timeIn(body: Uint8Array): TimeMark {
  const fields = new DataView(body.buffer, body.byteOffset, body.length)
  return { ms: fields.getFloat64(0), index: fields.getFloat64(8) }
}
