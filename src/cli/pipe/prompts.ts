import type { Member } from 'tutti'
import type { Fields, Pipe } from './extension.js'
import { badCommand, stringOf } from './fields.js'

/** Bounds on the events that the program has not responded to. Beyond them, the oldest one fails. */
const OPEN_MAX = 65_536
const OPEN_BYTES_MAX = 256 * 1_048_576

/** What an event asks of the program. */
export interface Question<Answer> {
  readonly from: Member
  /** The further fields of the event. */
  readonly fields: object
  readonly bytes: number
  /** Reads the response. @throws TuttiError if it is malformed */
  read(response: Fields): Answer
}

interface Prompt {
  readonly bytes: number
  resolve(response: Fields): void
  reject(error: Error): void
}

/** The events of one kind that wait for a response of the program. */
export class Prompts {
  readonly #pipe: Pipe
  readonly #event: string
  readonly #origin: string
  readonly #open = new Map<unknown, Prompt>()
  #openBytes = 0
  #last = 0

  /** @param origin  what makes the pipe write such events */
  constructor(pipe: Pipe, event: string, origin: string) {
    this.#pipe = pipe
    this.#event = event
    this.#origin = origin
  }

  prompt<Answer>({ from: { name, incarnation }, fields, bytes, read }: Question<Answer>): Promise<Answer> {
    while (this.#open.size >= OPEN_MAX || this.#openBytes >= OPEN_BYTES_MAX)
      this.respond({ request: this.#open.keys().next().value, error: 'the program has not responded' })
    return new Promise((resolve, reject) => {
      const request = ++this.#last
      this.#open.set(request, { bytes, resolve: response => resolve(read(response)), reject })
      this.#openBytes += bytes
      this.#pipe.eventNow(this.#event, { request, from: name, incarnation, ...fields })
    })
  }

  respond(fields: Fields): void {
    const { request, error } = fields
    const open = this.#open.get(request)
    if (open === undefined)
      throw badCommand(`\`request\` must be the number of an open \`${this.#event}\` event (${this.#origin})`)
    if (error === undefined) open.resolve(fields)
    else open.reject(new Error(stringOf(fields, 'error')))
    this.#open.delete(request)
    this.#openBytes -= open.bytes
  }

  failAll(error: string): void {
    for (const request of this.#open.keys()) this.respond({ request, error })
  }
}
