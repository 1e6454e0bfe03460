import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'

const TICKS_PER_SECOND = 100
/** How long the benchmark waits for a line. */
const WAIT_MS_MAX = 60_000

const running = new Set()
process.on('exit', () => {
  for (const each of running) each.kill('SIGKILL')
})

/** A process of another program, with the lines that it has written. */
export class LineProcess {
  lines = []
  #child
  #errors = ''
  #name
  #ended

  constructor([program, ...args], env = {}) {
    this.#name = program === 'ip' ? args[3] : program
    this.#child = spawn(program, args, { env: { ...process.env, ...env }, stdio: 'pipe' })
    running.add(this.#child)
    this.#child.stdin.on('error', () => {})
    this.#ended = once(this.#child, 'close').then(([code]) => {
      running.delete(this.#child)
      return code
    })
    this.#child.stderr.setEncoding('utf8').on('data', text => {
      this.#errors = (this.#errors + text).slice(-2000)
    })
    createInterface({ input: Readable.from(this.#child.stdout) }).on('line', line => {
      this.lines.push({ atMs: performance.now(), line })
      this.#child.emit('line')
    })
  }

  get pid() {
    return this.#child.pid
  }

  get ended() {
    return this.#ended
  }

  /** The end of its standard error. */
  get errors() {
    return this.#errors
  }

  signal(signal) {
    this.#child.kill(signal)
  }

  tell(command) {
    this.#child.stdin.write(`${command}\n`)
  }

  /**
   * Waits for a line that matches `wanted`, and returns the first one at or after index `from`.
   * @param expectedMs  how long the process should take for it
   */
  async line(wanted, from = 0, expectedMs = 0) {
    const signal = AbortSignal.timeout(Math.ceil(expectedMs) + WAIT_MS_MAX)
    for (;;) {
      const found = this.lines.slice(from).find(({ line }) => wanted.test(line))
      if (found !== undefined) return found
      const code = await Promise.race([
        once(this.#child, 'line', { signal }).then(() => undefined),
        this.#ended.then(code => `ended with exit code ${code}`),
      ]).catch(() => `did not write ${wanted}`)
      if (code !== undefined) throw new Error(`${this.#name} ${code}: ${this.#errors}`)
    }
  }

  /** The member's answer to 'sample', with the CPU time of the member and of `others`, for example its daemon. */
  async sample(others = []) {
    const from = this.lines.length
    this.tell('sample')
    const { line } = await this.line(/^\{/, from)
    return { ...JSON.parse(line), cpuMicros: cpuMicros([this, ...others]) }
  }

  async stop() {
    this.#child.kill('SIGKILL')
    await this.#ended
  }
}

/** User and system time of processes with all their threads. */
export function cpuMicros(processes) {
  let ticks = 0
  for (const { pid } of processes) {
    // The name of the program, in brackets, may contain spaces and brackets.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ')
    ticks += Number(fields[11]) + Number(fields[12])
  }
  return (ticks * 1e6) / TICKS_PER_SECOND
}
