import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { endWithReader, FAILED } from '../exit.js'

/** How long a demo waits for its members at each step. */
const STEP_MS_MAX = 30_000

/** An event of `tutti pipe`. */
export type PipeEvent = ReturnType<typeof JSON.parse>

/** A `tutti pipe` process of a named demo. */
export class PipeProcess extends EventEmitter<{ event: [event: PipeEvent] }> {
  readonly name: string
  readonly events: PipeEvent[] = []
  /** Resolves when the member has left or was killed; rejects if it failed. */
  readonly exited: Promise<void>
  readonly #child: ChildProcessWithoutNullStreams

  constructor(name: string, args: readonly string[]) {
    super()
    this.name = name
    const main = fileURLToPath(new URL('../main.js', import.meta.url))
    this.#child = spawn(process.execPath, [main, 'pipe', ...args, '--name', name])
    let failure = ''
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => {
      failure = (failure + text).slice(-500)
    })
    createInterface(this.#child.stdout).on('line', line => {
      // The last line of a killed process may be incomplete.
      if (this.#child.killed) return
      this.events.push(JSON.parse(line))
      this.emit('event', this.events.at(-1))
    })
    // A failed member is reported by `exited`.
    this.#child.stdin.on('error', () => {})
    this.exited = once(this.#child, 'close').then(([code, signal]) => {
      if (code !== 0 && !this.#child.killed)
        throw new Error(`member ${name} failed (${signal ?? `exit code ${code}`}): ${failure.trim()}`)
    })
  }

  write(command: object): void {
    this.#child.stdin.write(`${JSON.stringify(command)}\n`)
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }
}

/** The processes of a named demo. They meet on loopback, and none outlives the demo. */
export class Stage {
  /** A temporary directory, for logs and keys. */
  readonly dir = mkdtempSync(join(tmpdir(), 'tutti-demo-'))
  readonly #id = `${process.pid}-${randomInt(2 ** 32)}`
  readonly #port = String(randomInt(20_000, 32_000))
  readonly #members: PipeProcess[] = []
  readonly #changes = new EventEmitter()
  readonly #stopped = new AbortController()

  /** Runs a demo and sets the exit code. @param perform  resolves with whether the demo has shown what it claims */
  static async run(perform: (stage: Stage) => Promise<boolean>): Promise<void> {
    const stage = new Stage()
    const interrupt = (): void => stage.#stop(new Error('interrupted'))
    endWithReader()
    process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
    process.once('exit', () => {
      interrupt()
      rmSync(stage.dir, { recursive: true, force: true, maxRetries: 5 })
    })
    try {
      process.exitCode = (await perform(stage)) ? 0 : FAILED
    } finally {
      stage.#stop(new Error('the demo is over'))
      await Promise.allSettled(stage.#members.map(member => member.exited))
    }
  }

  /** @param args  further options of `tutti pipe`  @param group  for a demo with several groups */
  start(name: string, args: readonly string[], group = 'demo'): PipeProcess {
    const network = ['--interface', '127.0.0.1', '--port', this.#port]
    const member = new PipeProcess(name, [`${group}-${this.#id}`, ...network, ...args])
    member.on('event', () => this.#changes.emit('change'))
    member.exited.catch(error => this.#stop(error))
    this.#members.push(member)
    return member
  }

  /** Resolves with the first truthy result of `find`, which runs after each event. @param awaited  for the error */
  async until<T>(awaited: string, find: () => T | undefined | false): Promise<T> {
    const remedy = 'If this machine is not busy, check `tutti probe --interface 127.0.0.1`.'
    const late = new Error(`waited ${STEP_MS_MAX / 1000} s for ${awaited}. ${remedy}`)
    const timer = setTimeout(() => this.#stop(late), STEP_MS_MAX)
    try {
      for (;;) {
        this.#stopped.signal.throwIfAborted()
        const found = find()
        if (found) return found
        await once(this.#changes, 'change')
      }
    } finally {
      clearTimeout(timer)
    }
  }

  #stop(reason: Error): void {
    this.#stopped.abort(reason)
    for (const member of this.#members) member.kill()
    this.#changes.emit('change')
  }
}
