import { type Answer, CallError, type CallOptions, type CallRequest, type Member, type Request } from 'tutti'
import type { CommandOutcome, Fields, Pipe, PipeExtension } from './extension.js'
import { badCommand, dataField, dataOf, stringOf } from './fields.js'
import { withTimeout } from './timeout.js'

interface CallFlags {
  readonly reply?: boolean
  readonly answer?: boolean
}

/** Bounds on the events that the program has not responded to. Beyond them, the oldest one fails. */
const OPEN_MAX = 65_536
const OPEN_BYTES_MAX = 256 * 1_048_576
/** Flow control does not slow requests down, so they fail while the program has this much output to read. */
const UNREAD_BYTES_MAX = 256 * 1_048_576

/** The commands `ask` and `call`. With `--reply` and `--answer`, the program also serves them. */
export const callsExtension: PipeExtension<CallFlags> = {
  ops: {
    ask: ['to', 'data', 'timeoutMs'],
    reply: ['request', 'data', 'error'],
    call: ['data', 'answer', 'electorateMin', 'safe', 'timeoutMs'],
    answer: ['request', 'data', 'error'],
  },

  addOptions(command) {
    command
      .option('--reply', 'the program replies to `ask`: event request, command reply')
      .option('--answer', 'the program answers calls: event call, command answer')
  },

  open(pipe, flags) {
    const { group, leaving } = pipe
    const requests = new Prompts(pipe, 'request', '--reply')
    const calls = new Prompts(pipe, 'call', '--answer')
    if (flags.reply) {
      group.on('request', request => {
        if (pipe.unreadBytes() >= UNREAD_BYTES_MAX)
          return void request.fail(new Error('the program does not read its events'))
        requests.prompt(request).then(
          data => request.reply(data),
          error => request.fail(error),
        )
      })
    }
    if (flags.answer) {
      group
        .answer(request => calls.prompt(request, request.index), { signal: leaving })
        .then(
          () => pipe.event('answering'),
          ({ code, message }) => leaving.aborted || pipe.event('error', { code, message }),
        )
    }
    group.on('dissent', (answer, { index }) => pipe.event('dissent', { index, ...answerFields(answer) }))
    return {
      operations: {
        ask: withTimeout((fields, signal) => ask(pipe, fields, signal)),
        call: withTimeout((fields, signal) => call(pipe, fields, signal)),
      },
      responses: { reply: fields => requests.respond(fields), answer: fields => calls.respond(fields) },
    }
  },
}

interface Prompt {
  readonly bytes: number
  resolve(data: Uint8Array | string): void
  reject(error: Error): void
}

/** The events of one kind that wait for a response of the program. */
class Prompts {
  readonly #pipe: Pipe
  readonly #event: string
  readonly #flag: string
  readonly #open = new Map<unknown, Prompt>()
  #openBytes = 0
  #last = 0

  constructor(pipe: Pipe, event: string, flag: string) {
    this.#pipe = pipe
    this.#event = event
    this.#flag = flag
  }

  prompt({ from: { name, incarnation }, data }: Request | CallRequest, index?: number): Promise<Uint8Array | string> {
    while (this.#open.size >= OPEN_MAX || this.#openBytes >= OPEN_BYTES_MAX)
      this.respond({ request: this.#open.keys().next().value, error: 'the program has not responded' })
    return new Promise((resolve, reject) => {
      const request = ++this.#last
      this.#open.set(request, { bytes: data.length, resolve, reject })
      this.#openBytes += data.length
      this.#pipe.eventNow(this.#event, { request, from: name, incarnation, index, data: dataField(data) })
    })
  }

  respond(fields: Fields): void {
    const { request, error } = fields
    const open = this.#open.get(request)
    if (open === undefined)
      throw badCommand(`\`request\` must be the number of an open \`${this.#event}\` event (option ${this.#flag})`)
    if (error === undefined) open.resolve(dataOf(fields))
    else open.reject(new Error(stringOf(fields, 'error')))
    this.#open.delete(request)
    this.#openBytes -= open.bytes
  }
}

async function ask({ group }: Pipe, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  const { from, data } = await group.ask(stringOf(fields, 'to', 'the name of a member'), dataOf(fields), { signal })
  return { event: 'replied', from: from.name, data: dataField(data) }
}

async function call({ group }: Pipe, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  // `call` checks the values.
  const { answer, electorateMin, safe } = fields as CallOptions
  try {
    const reply = await group.call(dataOf(fields), { answer, electorateMin, safe, signal })
    if (Array.isArray(reply)) return { event: 'answered', answers: reply.map(answerFields) }
    const [agreed, disagreed, missing] = [reply.agreed, reply.disagreed, reply.missing].map(namesOf)
    return { event: 'answered', index: reply.index, data: dataField(reply.data), agreed, disagreed, missing }
  } catch (error) {
    if (!(error instanceof CallError)) throw error
    return { event: 'error', code: error.code, message: error.message, answers: error.answers.map(answerFields) }
  }
}

const namesOf = (members: readonly Member[]): string[] => members.map(({ name }) => name)

const answerFields = ({ from, data, error }: Answer): object =>
  error === undefined ? { from: from.name, data: dataField(data) } : { from: from.name, error: error.message }
