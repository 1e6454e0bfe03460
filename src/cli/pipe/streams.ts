import { finished } from 'node:stream/promises'
import { type GroupReadStream, type GroupWriteStream, type StreamMeta, TuttiError } from 'tutti'
import { plain } from '../values.js'
import type { CommandOutcome, Fields, Pipe, PipeExtension } from './extension.js'
import { badCommand, dataField, dataOf, stringOf } from './fields.js'

interface StreamFlags {
  readonly streams?: boolean
}

const WRITERS_MAX = 1_024

/** Writes streams, and with `--streams` reads them. */
export const streamsExtension: PipeExtension<StreamFlags> = {
  ops: {
    stream: ['stream', 'meta'],
    write: ['stream', 'data'],
    end: ['stream', 'length'],
    destroy: ['stream', 'error'],
    discard: ['stream', 'error'],
  },

  addOptions(command) {
    command.option('--streams', 'the program reads streams: events stream, chunk and ended')
  },

  open(pipe, flags) {
    const writers = new Writers(pipe)
    const readers = new Readers(pipe)
    if (flags.streams) pipe.group.on('stream', stream => readers.read(stream))
    return {
      operations: {
        stream: async (fields, signal) => writers.open(fields, signal),
        write: fields => writers.write(fields),
        end: fields => writers.end(fields),
        destroy: async fields => writers.destroy(fields),
      },
      responses: { discard: fields => readers.discard(fields) },
    }
  },
}

interface Writer {
  readonly stream: GroupWriteStream
  /** Resolves with the stream's error, or with undefined once it has finished. */
  readonly outcome: Promise<Error | undefined>
  /** The total size of all `write` commands so far. */
  bytes: number
}

/** The streams that the program writes, by the names that it has given them. */
class Writers {
  readonly #pipe: Pipe
  /** A failed stream stays here until `end` or `destroy`, through which the program learns of the failure. */
  readonly #open = new Map<unknown, Writer>()

  constructor(pipe: Pipe) {
    this.#pipe = pipe
  }

  open({ stream: name, meta }: Fields, signal: AbortSignal): CommandOutcome {
    if (typeof name !== 'string' || this.#open.has(name))
      throw badCommand('`stream` must be a string, and not the name of a stream that is still open')
    if (this.#open.size >= WRITERS_MAX)
      throw new TuttiError('ERR_TUTTI_OVERFLOW', `${WRITERS_MAX} streams are open: end or destroy some of them`)
    const stream = this.#pipe.group.createWriteStream(meta as StreamMeta | undefined, { signal })
    this.#open.set(name, { stream, outcome: finished(stream).catch(error => error), bytes: 0 })
    return { event: 'streaming', stream: name }
  }

  async write(fields: Fields): Promise<CommandOutcome> {
    const writer = this.#writerOf(fields)
    const { stream } = writer
    if (stream.writableEnded) throw badCommand('the stream has already been closed with `end`')
    const data = dataOf(fields)
    writer.bytes += Buffer.byteLength(data)
    const error = await new Promise(resolve => stream.write(data, resolve))
    if (error) throw stream.errored ?? error
    return { event: 'written', stream: fields.stream }
  }

  async end(fields: Fields): Promise<CommandOutcome> {
    const writer = this.#writerOf(fields)
    const { stream, bytes } = writer
    if (stream.writableEnded) throw badCommand('the stream has already been closed with `end`')
    // Check the length, because a program that does not wait for its answers would not notice in time that a `write`
    // was refused.
    if (fields.length === bytes) stream.end()
    else
      stream.destroy(
        badCommand(`\`length\` must be the number of bytes written, but the pipe has accepted ${bytes} bytes`),
      )
    const error = await writer.outcome
    if (this.#open.get(fields.stream) === writer) this.#open.delete(fields.stream)
    if (error !== undefined) throw error
    const receivers = stream.receivers.map(({ member, state, reason }) => ({ name: member.name, state, reason }))
    return { event: 'finished', stream: fields.stream, receivers }
  }

  destroy(fields: Fields): CommandOutcome {
    const { stream } = this.#writerOf(fields)
    stream.destroy(new TuttiError('ERR_TUTTI_ABORTED', errorOf(fields) ?? 'destroyed by the program'))
    this.#open.delete(fields.stream)
    return { event: 'destroyed', stream: fields.stream }
  }

  #writerOf({ stream }: Fields): Writer {
    const writer = this.#open.get(stream)
    if (writer === undefined) throw badCommand('`stream` must name a stream that the command `stream` has opened')
    return writer
  }
}

/** The streams of other members, by number. */
class Readers {
  readonly #pipe: Pipe
  readonly #open = new Map<unknown, GroupReadStream>()
  #last = 0
  /** All streams share one wait, because each would add a listener to the output. */
  #draining: Promise<void> | undefined

  constructor(pipe: Pipe) {
    this.#pipe = pipe
  }

  async read(source: GroupReadStream): Promise<void> {
    const pipe = this.#pipe
    const stream = ++this.#last
    const { name, incarnation } = source.from
    this.#open.set(stream, source)
    pipe.eventNow('stream', { stream, from: name, incarnation, meta: plain(source.meta) })
    try {
      let length = 0
      for await (const chunk of source) {
        length += chunk.length
        pipe.eventNow('chunk', { stream, data: dataField(chunk) })
        await this.#drained()
      }
      if (this.#open.has(stream)) pipe.eventNow('ended', { stream, length })
    } catch (error) {
      const { code, message } = error as TuttiError
      if (this.#open.has(stream)) pipe.eventNow('truncated', { stream, code, message })
    }
    this.#open.delete(stream)
  }

  discard(fields: Fields): void {
    const { stream } = fields
    if (!Number.isInteger(stream) || (stream as number) < 1 || (stream as number) > this.#last)
      throw badCommand('`stream` must be the number of a `stream` event (option --streams)')
    const error = errorOf(fields)
    // The stream may have ended meanwhile.
    this.#open.get(stream)?.destroy(error === undefined ? undefined : new Error(error))
    this.#open.delete(stream)
  }

  #drained(): Promise<void> {
    this.#draining ??= this.#pipe.drained().finally(() => {
      this.#draining = undefined
    })
    return this.#draining
  }
}

const errorOf = (fields: Fields): string | undefined =>
  fields.error === undefined ? undefined : stringOf(fields, 'error')
