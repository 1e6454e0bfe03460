import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { PageServer, reply } from '../../page-server.js'
import { Runs, UnknownRun } from './runs.js'

const CALLS = ['contents', 'chapter', 'open', 'advance'] as const
const BODY_BYTES_MAX = 65_536

/** Serves the page, and runs the simulator for it. Each page has a run of its own. */
export class DemoSite extends PageServer {
  readonly #runs = new Runs()
  readonly #failed: (error: Error) => void
  /** Calls run one at a time, because two must not advance the same run at once. */
  #last: Promise<unknown> = Promise.resolve()

  /** @param failed  called if a run fails */
  constructor(failed: (error: Error) => void) {
    super('demo')
    this.#failed = failed
  }

  protected async post(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const call = CALLS.find(name => path === `/${name}`)
    if (call === undefined) return reply(response, 404, 'There is no such call.\n')
    if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX))
      return reply(response, 413, `The body needs a length of at most ${BODY_BYTES_MAX} bytes.\n`)
    const body = await json(request).catch(() => null)
    if (typeof body !== 'object' || body === null) return reply(response, 400, 'The body must be a JSON object.\n')
    const result = this.#last.then(() => this.#runs[call](body as Record<string, unknown>))
    this.#last = result.then(
      value => reply(response, 200, JSON.stringify(value), 'application/json'),
      (error: Error) => {
        const status = error instanceof RangeError ? 400 : error instanceof UnknownRun ? 410 : 500
        if (status === 500) this.#failed(error)
        reply(response, status, error.message)
      },
    )
  }
}
