// The program of a `SimulatorThread`. It answers the calls in the order in which they arrive.
import { parentPort } from 'node:worker_threads'
import { type RunRequest, Runs, UnknownRun } from './runs.js'

export interface SimulatorCall {
  readonly name: keyof Runs
  readonly request: RunRequest
}

export interface SimulatorAnswer {
  /** An HTTP status. */
  readonly status: number
  /** The result as JSON if the status is 200, and otherwise the error's message. */
  readonly body: string
}

const runs = new Runs()
/** Calls run one at a time, because two must not advance the same run at once. */
let last = Promise.resolve()

async function answer({ name, request }: SimulatorCall): Promise<SimulatorAnswer> {
  try {
    return { status: 200, body: JSON.stringify(await runs[name](request)) }
  } catch (error) {
    const status = error instanceof RangeError ? 400 : error instanceof UnknownRun ? 410 : 500
    return { status, body: (error as Error).message }
  }
}

parentPort!.on('message', (call: SimulatorCall) => {
  last = last.then(async () => parentPort!.postMessage(await answer(call)))
})
