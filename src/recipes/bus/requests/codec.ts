// The contents of a request by topic, and of its answers: see `tutti:requests` in proto/payloads.md.
import type { Message } from 'tutti'
import { STATE, withWriter } from '../../../services/msgpack/index.js'
import { ValueReader } from '../../../services/msgpack/reader.js'
import { frameOf, HEADER_BYTES } from '../../../services/requests/messages.js'
import { failureOf } from './failure.js'

const ROOM_FOR_HEADER = new Uint8Array(HEADER_BYTES)

/** @throws TuttiError if the data cannot be encoded */
export const requestFrame = (topic: string, data: unknown, bytesMax: number | undefined): Uint8Array =>
  withWriter(writer => {
    writer.packed(ROOM_FOR_HEADER)
    writer.primitive(topic)
    writer.write(data, STATE, bytesMax)
    return writer.sharedBytes()
  })

/** @throws TuttiError if the reply cannot be encoded */
export const replyFrame = (reply: unknown, bytesMax: number): Uint8Array =>
  withWriter(writer => {
    writer.packed(ROOM_FOR_HEADER)
    writer.write(reply, STATE, bytesMax)
    return writer.sharedBytes()
  })

export const readerOf = ({ block, start, length }: Message): ValueReader =>
  new ValueReader(block, 'buffer', start + HEADER_BYTES, start + length)

/** Describes anything that a handler has thrown. The stack is left out unless it fits. */
export function failureFrame(thrown: unknown, bytesMax: number): Uint8Array {
  const failure = failureOf(thrown)
  const frame = frameOf(JSON.stringify(failure))
  return frame.length <= bytesMax ? frame : frameOf(JSON.stringify({ ...failure, stack: undefined }))
}

/** The error that a failure describes. A description that did not fit into a message becomes the error's message. */
export function errorOf(message: Message): Error {
  const text = message.dataFrom(HEADER_BYTES).toString()
  try {
    const { name = 'Error', message, code, stack } = JSON.parse(text)
    const error = Object.assign(new Error(message), { name: String(name) }, code === undefined ? {} : { code })
    if (typeof stack === 'string') error.stack = stack
    return error
  } catch {
    return new Error(text)
  }
}
