import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { distFile } from '../../base/package-files.js'

const MAIN = distFile('src/cli/main.js')
const STDERR_CHARS_MAX = 1 << 20
const REASON_CHARS_MAX = 500

/** An event of `tutti pipe`. */
export type PipeEvent = ReturnType<typeof JSON.parse>

/**
 * `tutti pipe` as a child process. It emits 'event' for each line of output, and 'change' after each chunk of output
 * and when the process ends.
 */
export class PipeChild extends EventEmitter<{ event: [event: PipeEvent]; change: [] }> {
  readonly name: string
  /** Resolves with the exit code, or with null if a signal ended the process. */
  readonly ended: Promise<number | null>
  hasEnded = false
  stderr = ''
  protected readonly child: ChildProcessWithoutNullStreams
  /** The incomplete last line. If the process is killed, it stays incomplete. */
  #rest = ''

  /** @param launcher  a command that starts the process, for example in a network namespace */
  constructor(name: string, args: readonly string[], launcher: readonly string[] = []) {
    super()
    this.name = name
    const [program, ...rest] = [...launcher, process.execPath, MAIN, 'pipe', ...args, '--name', name]
    this.child = spawn(program, rest)
    this.child.stdout.setEncoding('utf8').on('data', (text: string) => this.#read(text))
    this.child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr = (this.stderr + text).slice(-STDERR_CHARS_MAX)
    })
    // A write fails only if the process has ended, which `ended` reports.
    this.child.stdin.on('error', () => {})
    this.ended = once(this.child, 'close').then(([code]) => {
      this.hasEnded = true
      this.emit('change')
      return code
    })
  }

  /** Whether `kill` was called. */
  get isKilled(): boolean {
    return this.child.killed
  }

  /** Whether the process has yet to read earlier input. */
  get isFull(): boolean {
    return this.child.stdin.writableNeedDrain
  }

  /** Returns false if the pipe is full. */
  command(command: object): boolean {
    return this.write(`${JSON.stringify(command)}\n`)
  }

  write(text: string | Buffer): boolean {
    return this.child.stdin.write(text)
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): void {
    this.child.kill(signal)
  }

  /**
   * Returns the error for a process that should not have ended.
   * @param otherwise  the reason to give if the process wrote none
   */
  protected failure(otherwise = ''): Error {
    const how = this.child.signalCode ?? `exit code ${this.child.exitCode}`
    return new Error(`member ${this.name} failed (${how}): ${this.stderr.slice(-REASON_CHARS_MAX).trim() || otherwise}`)
  }

  #read(text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop()!
    for (const line of lines) this.emit('event', JSON.parse(line))
    this.emit('change')
  }
}
