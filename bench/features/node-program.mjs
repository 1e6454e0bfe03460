import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { EventCount } from './cost.mjs'

const REPORTER = fileURLToPath(new URL('./report-cpu.cjs', import.meta.url))
const NEWLINE = 10

/** A process of Node.js that reports its CPU time. The lines of its output are only counted. */
export class NodeProgram {
  lines = new EventCount()
  #child
  #reports
  #micros = 0
  #errors = ''
  #closed

  constructor(args) {
    this.#child = spawn(process.execPath, ['--require', REPORTER, ...args], { stdio: ['pipe', 'pipe', 'pipe', 'pipe'] })
    const [, stdout, stderr, reports] = this.#child.stdio
    stdout.on('data', chunk => {
      for (let at = chunk.indexOf(NEWLINE); at >= 0; at = chunk.indexOf(NEWLINE, at + 1)) this.lines.add()
    })
    stderr.on('data', text => {
      this.#errors += text
    })
    this.#reports = createInterface({ input: reports }).on('line', line => {
      this.#micros = Number(line)
    })
    this.#closed = once(this.#child, 'close')
  }

  write(text) {
    this.#child.stdin.write(text)
  }

  /** The clock of the running program. */
  micros = async () => {
    this.#child.kill('SIGUSR2')
    await this.whileRunning(once(this.#reports, 'line'))
    return this.#micros
  }

  /** Awaits the promise, and rejects if the program ends first. */
  whileRunning(promise) {
    return Promise.race([promise, this.#closed.then(([code]) => Promise.reject(this.#failure(code)))])
  }

  /** Resolves with the CPU time of the whole run. */
  async ended() {
    const [code] = await this.#closed
    if (code !== 0) throw this.#failure(code)
    return this.#micros
  }

  async stop() {
    this.#child.kill()
    await this.#closed
  }

  #failure(code) {
    return new Error(`the program has ended with exit code ${code}: ${this.#errors}`)
  }
}
