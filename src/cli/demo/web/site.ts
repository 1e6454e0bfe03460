import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { CHAPTERS } from '../../../sim/diagram/chapters/index.js'
import { PageServer, reply } from '../../page-server.js'
import { ChapterCache } from './chapter-cache.js'
import { contents, type RunRequest } from './runs.js'
import { FailedCall, SimulatorThread } from './simulator-thread.js'

const BODY_BYTES_MAX = 65_536

/** Serves the page, and runs the simulator for it. All pages share the chapters, and each has its own playground. */
export class DemoSite extends PageServer {
  /** Two threads, so that the playgrounds keep moving while a chapter is computed. */
  readonly #chapterThread: SimulatorThread
  readonly #playgroundThread: SimulatorThread
  readonly #chapters = new ChapterCache(request => this.#chapterThread.call({ name: 'chapter', request }))
  /** By path: the calls of the page. Each returns its result as JSON. */
  readonly #calls = new Map<string, (request: RunRequest) => string | Promise<Buffer>>([
    ['/contents', () => JSON.stringify(contents())],
    ['/chapter', request => this.#chapters.get(request)],
    ['/open', request => this.#playgroundThread.call({ name: 'open', request })],
    ['/advance', request => this.#playgroundThread.call({ name: 'advance', request })],
  ])

  /** @param failed  called if a run fails */
  constructor(failed: (error: Error) => void) {
    super('demo')
    this.#chapterThread = new SimulatorThread(failed)
    this.#playgroundThread = new SimulatorThread(failed)
  }

  /** Starts to compute the chapter that a visitor sees first. */
  prepare(seed: number): void {
    // Nobody awaits this result. If the run fails, the thread calls `failed`, and the first visitor causes a new run.
    this.#chapters.get({ name: CHAPTERS[0].name, seed }).catch(() => {})
  }

  override close(): void {
    super.close()
    this.#chapterThread.close()
    this.#playgroundThread.close()
  }

  protected async post(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const call = this.#calls.get(path)
    if (call === undefined) return reply(response, 404, 'There is no such call.\n')
    if (!(Number(request.headers['content-length']) <= BODY_BYTES_MAX))
      return reply(response, 413, `The body needs a length of at most ${BODY_BYTES_MAX} bytes.\n`)
    const body = await json(request).catch(() => null)
    if (typeof body !== 'object' || body === null) return reply(response, 400, 'The body must be a JSON object.\n')
    try {
      reply(response, 200, await call(body as RunRequest), 'application/json')
    } catch (error) {
      if (!(error instanceof FailedCall)) throw error
      reply(response, error.status, error.message)
    }
  }
}
