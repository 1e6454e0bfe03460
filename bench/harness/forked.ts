import { type ChildProcess, fork, type Serializable } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { distFile } from '../../src/base/package-files.js'

/** How long the benchmark waits for an answer before it fails. */
const ANSWER_MS_MAX = 300_000

/** A process of a benchmark that answers each command with one message. */
export class Forked<Answer> {
  readonly #process: ChildProcess

  /**
   * @param file  a program of the bundle (see scripts/compile.mjs), relative to bench/harness,
   *   or the URL of a file elsewhere
   * @param settings  the only argument of the process, as JSON
   * @param launcher  program and arguments that start the process, for example in a network namespace
   */
  constructor(file: string | URL, settings: unknown, launcher: readonly string[] = []) {
    const [execPath, ...execArgv] = [...launcher, process.execPath]
    const program = typeof file === 'string' ? distFile(`bench/harness/${file}`) : file
    this.#process = fork(program, [JSON.stringify(settings)], {
      // The settings alone decide whether a group is encrypted.
      env: { ...process.env, TUTTI_SECRET: undefined },
      execPath,
      execArgv,
    })
  }

  /** The next message from the process. Rejects if the process ends, or answers `ANSWER_MS_MAX` later than expected. */
  async next(expectedMs = 0): Promise<Answer> {
    const settled = new AbortController()
    const { signal } = settled
    try {
      return await Promise.race([
        once(this.#process, 'message', { signal }).then(([message]) => message as Answer),
        once(this.#process, 'exit', { signal }).then(([code]) => {
          throw new Error(`a process of the benchmark ended with exit code ${code}; its output is above`)
        }),
        delay(expectedMs + ANSWER_MS_MAX, undefined, { signal, ref: false }).then(() => {
          throw new Error(`a process of the benchmark has not answered for ${ANSWER_MS_MAX / 1000} s`)
        }),
      ])
    } finally {
      settled.abort()
    }
  }

  /** Calls `receive` for every message from the process. */
  listen(receive: (answer: Answer) => void): void {
    this.#process.on('message', message => receive(message as Answer))
  }

  get pid(): number {
    return this.#process.pid!
  }

  /** Whether the process ended by itself. */
  get hasFailed(): boolean {
    return this.#process.exitCode !== null
  }

  signal(signal: NodeJS.Signals): void {
    this.#process.kill(signal)
  }

  tell(command: Serializable): void {
    this.#process.send(command)
  }

  ask(command: Serializable, expectedMs = 0): Promise<Answer> {
    const answer = this.next(expectedMs)
    this.tell(command)
    return answer
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const ended = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await ended
  }
}
