import { type GroupState, type StateOrigin, TuttiError } from 'tutti'
import type { SnapshotCommand } from './codec.js'
import type { EventOutput } from './event-output.js'
import { badCommand, dataField } from './fields.js'

/** A request for the state, which the program has not answered. */
interface Request {
  readonly number: number
  /** Number of the last message before it, which must be part of the state. */
  readonly messageN: number
  readonly resolve: (data: Uint8Array | string) => void
  readonly reject: (error: TuttiError) => void
}

/** The state of the program behind a pipe (`--state`). */
export class PipeState implements GroupState {
  /** A program with `--log` need not answer `snapshot` events: it has the command `checkpoint`. */
  readonly manualCheckpoints: boolean
  readonly #output: EventOutput
  readonly #requests: Request[] = []
  #lastRequest = 0
  #onAnswer = () => {}
  /** Whether a `restore` event was written since the last view. */
  hasRestored = false

  constructor(output: EventOutput, manualCheckpoints: boolean) {
    this.manualCheckpoints = manualCheckpoints
    this.#output = output
  }

  snapshot(): Promise<Uint8Array | string> {
    return new Promise((resolve, reject) => {
      const number = ++this.#lastRequest
      this.#requests.push({ number, messageN: this.#output.messageN, resolve, reject })
      this.#output.event('snapshot', { request: number })
    })
  }

  async restore(chunks: AsyncIterable<Buffer>, { from, index }: StateOrigin): Promise<void> {
    const parts: Buffer[] = []
    for await (const chunk of chunks) parts.push(chunk)
    this.#output.replacement('restore', index, { data: dataField(Buffer.concat(parts)), index, from: from?.name })
    this.hasRestored = true
  }

  /** Resolves when no request is open. No message may be written until then, or the state could include it twice. */
  async answered(): Promise<void> {
    while (this.#requests.length > 0) {
      await new Promise<void>(resolve => {
        this.#onAnswer = resolve
      })
    }
  }

  /** Returns an error if the program has answered wrongly. The request then remains open. */
  answer({ request, after, data }: SnapshotCommand): TuttiError | undefined {
    const at = this.#requests.findIndex(({ number }) => number === request)
    if (at < 0) return badCommand(`there is no open request ${request} for a snapshot`)
    const { messageN, resolve } = this.#requests[at]
    if (after !== undefined && after < messageN)
      return badCommand(`snapshot ${request} must include event ${messageN}, but \`after\` is only ${after}`)
    this.#requests.splice(at, 1)
    resolve(data)
    this.#onAnswer()
    return undefined
  }

  /** Rejects the open requests, so that another member provides the state. */
  leave(): void {
    for (const { reject } of this.#requests.splice(0))
      reject(new TuttiError('ERR_TUTTI_LEFT', 'this member is leaving'))
    this.#onAnswer()
  }
}
