import { Worker } from 'node:worker_threads'
import { distFile } from '../../../base/package-files.js'
import type { SimulatorAnswer, SimulatorCall } from './simulator-worker.js'

/** A call that has no result. `status` is the HTTP status that says why. */
export class FailedCall extends Error {
  readonly status: number

  constructor({ status, body }: SimulatorAnswer) {
    super(body)
    this.status = status
  }
}

/**
 * Runs the simulator in a thread of its own, because a run takes up to seconds of CPU time, in which the web server
 * must keep answering. The thread starts with the first call. If it crashes, the next call starts another one.
 */
export class SimulatorThread {
  readonly #onError: (error: Error) => void
  /** The callers that wait for an answer, in the order of their calls. */
  readonly #waiting: ((answer: SimulatorAnswer) => void)[] = []
  #worker: Worker | undefined

  /** @param failed  called if a run fails, or the thread crashes */
  constructor(failed: (error: Error) => void) {
    this.#onError = failed
  }

  /** Resolves with the result as JSON, or rejects with a `FailedCall`. */
  async call(call: SimulatorCall): Promise<Buffer> {
    this.#worker ??= this.#start()
    this.#worker.postMessage(call)
    const answer = await new Promise<SimulatorAnswer>(resolve => this.#waiting.push(resolve))
    if (answer.status !== 200) throw new FailedCall(answer)
    return Buffer.from(answer.body)
  }

  /** Stops the thread. Calls that still wait for an answer reject. */
  close(): void {
    void this.#worker?.terminate()
  }

  #start(): Worker {
    return new Worker(distFile('src/cli/demo/web/simulator-worker.js'))
      .on('message', (answer: SimulatorAnswer) => {
        if (answer.status === 500) this.#onError(new FailedCall(answer))
        this.#waiting.shift()!(answer)
      })
      .on('error', this.#onError)
      .on('exit', () => {
        this.#worker = undefined
        for (const resolve of this.#waiting.splice(0)) resolve({ status: 500, body: 'the simulator has stopped' })
      })
  }
}
