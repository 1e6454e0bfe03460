import { deferred } from '../async.js'
import type { Delivery } from '../delivery.js'
import { foreignView, RECORD_TYPES } from '../log/record.js'
import type { LogEntry } from '../ports.js'
import type { Member } from '../types.js'
import type { Checkpoints } from './checkpoints.js'
import type { Message, Request } from './history-messages.js'
import type { Journal } from './journal.js'

export interface TakerHost {
  readonly journal: Journal
  readonly checkpoints: Checkpoints
  request(request: Request): void
  consume(delivery: Delivery): void
  /** Messages with a higher index are not those of the group. */
  cut(index: number): void
  /** The log has everything before this member's first view. */
  completed(): void
  failed(error: unknown): void
}

/** A message of the provider, with its size. */
export type Arrival = readonly [message: Message, bytes: number]

/** Receives the log of one provider. Messages keep the provider's window closed until they are written, so a transfer needs little memory. */
export class LogTaker {
  readonly provider: Member
  receivedBytes = 0
  readonly #host: TakerHost
  /** Each delivery follows its messages. */
  readonly #inbox: (Arrival | Delivery)[] = []
  #more = deferred<void>()
  #isStopped = false

  constructor(provider: Member, host: TakerHost) {
    this.provider = provider
    this.#host = host
    this.#run().catch(error => this.#isOver || host.failed(error))
  }

  add(arrivals: readonly Arrival[], delivery: Delivery): void {
    this.#inbox.push(...arrivals, delivery)
    this.#more.resolve()
  }

  stop(): void {
    this.#isStopped = true
    for (const item of this.#inbox.splice(0)) if ('type' in item) this.#host.consume(item)
    this.#more.resolve()
  }

  /** The journal learns of another provider a turn earlier. */
  get #isOver(): boolean {
    return this.#isStopped || this.#host.journal.provider !== this.provider.incarnation
  }

  async #run(): Promise<void> {
    const host = this.#host
    const { journal, checkpoints } = host
    const { standing } = journal
    // A checkpoint that is under way changes the part of the log that this member can keep.
    await checkpoints.idle
    if (this.#isOver) return
    const last = standing.last?.view
    host.request(['after', last?.lineage ?? '', last?.id ?? 0, standing.index, standing.saved])
    for (;;) {
      const message = await this.#next()
      if (message[0] === 'begin') {
        const [, common, kept] = message
        if (kept < standing.index || kept === 0) journal.cut(kept)
        host.cut(common)
        // The records wait for the state. After a crash they would be useless without it.
      } else if (message[0] === 'state') await checkpoints.receive(message[1], this.#parts())
      else if (message[0] === 'records') journal.receive(message[1].map(entryOf))
      else if (message[0] === 'end') {
        const missing = journal.takeMissing()
        if (missing === 0) return host.completed()
        host.request(['more', standing.index, missing])
      }
    }
  }

  /** The parts of a state, up to its 'end'. */
  async *#parts(): AsyncGenerator<Uint8Array> {
    for (let message = await this.#next(); message[0] === 'part'; message = await this.#next()) yield message[1]
  }

  async #next(): Promise<Message> {
    while (!this.#isOver) {
      const item = this.#inbox.shift()
      if (item === undefined) {
        this.#more = deferred()
        await this.#more.promise
      } else if ('type' in item) this.#host.consume(item)
      else {
        const [message, bytes] = item
        this.receivedBytes += bytes
        this.#host.journal.arrived(bytes)
        return message
      }
    }
    throw new Error(`${this.provider.name} does not send the log any longer`)
  }
}

const entryOf = ([type, body]: readonly [number, Uint8Array]): LogEntry => ({
  type,
  body: [type === RECORD_TYPES.view ? foreignView(body) : body],
})
