import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import type { Entry } from './history.js'
import type { Journal } from './journal.js'
import { within } from './within.js'

const RESTART_MS = 500
const LOAD_MS_MAX = 30_000
const STOP_MS_MAX = 10_000

/** Runs one member as systemd does with `Restart=on-failure`. */
export class Supervisor {
  readonly #name: string
  readonly #command: readonly string[]
  readonly #folder: string
  readonly #journal: Journal
  #child: ChildProcess | undefined
  #starts = 0
  #isWanted = false
  #isClosed = false
  #restart: NodeJS.Timeout | undefined

  constructor(name: string, command: readonly string[], folder: string, journal: Journal) {
    this.#name = name
    this.#command = command
    this.#folder = folder
    this.#journal = journal
  }

  get logDir(): string {
    return `${this.#folder}/data/${this.#name}`
  }

  get #process(): string {
    return `${this.#name}#${this.#starts}`
  }

  /** Whether the newest process has recorded such an entry since that time. */
  has(type: Entry['type'], sinceMs = 0): boolean {
    const process = this.#process
    return this.#journal.read().some(entry => entry.type === type && entry.process === process && entry.atMs >= sinceMs)
  }

  /** Resolves when the program is about to join, so that no bound counts the time that Node.js needs to load it. */
  async start(): Promise<void> {
    if (this.#isClosed) return
    this.#isWanted = true
    this.#spawn()
    if (!(await within(LOAD_MS_MAX, () => this.has('start')))) throw new Error(`${this.#process} does not start`)
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#isWanted = false
    clearTimeout(this.#restart)
    if (this.#child === undefined) return
    const late = setTimeout(() => this.signal('SIGKILL'), STOP_MS_MAX)
    this.signal(signal)
    await once(this.#child, 'exit')
    clearTimeout(late)
  }

  async pause(ms: number): Promise<void> {
    const atMs = this.#journal.nowMs
    this.signal('SIGSTOP')
    await delay(ms)
    this.signal('SIGCONT')
    this.#journal.record({ type: 'pause', ms: this.#journal.nowMs - atMs }, this.#process, atMs)
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal)
  }

  close(): void {
    this.#isClosed = true
    void this.stop('SIGKILL')
  }

  #spawn(): void {
    this.#starts++
    const [program, ...args] = this.#command
    const output = this.#journal.openFor(this.#process)
    const env = { PATH: process.env.PATH, DRILL_PROCESS: this.#process, DRILL_ORIGIN_MS: `${this.#journal.originMs}` }
    // Linux may share the processors out by session, and all members together would then get as much as one compiler.
    this.#child = spawn(program, args, { cwd: this.#folder, env, detached: true, stdio: ['ignore', ...output] })
    for (const fd of output) closeSync(fd)
    this.#child.once('exit', (code, signal) => {
      this.#child = undefined
      // This event may come long after the end, when the next holder of a lock has begun.
      const lastMs = this.#journal
        .read()
        .findLast(entry => entry.process === this.#process && entry.type !== 'pause')?.atMs
      const how = signal ?? `exit code ${code}`
      this.#journal.record({ type: 'stop', how, isPlanned: !this.#isWanted }, this.#process, lastMs)
      if (this.#isWanted && code !== 0) this.#restart = setTimeout(() => this.#spawn(), RESTART_MS)
    })
  }
}
