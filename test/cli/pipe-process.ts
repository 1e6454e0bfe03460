import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { Order } from '../../src/base/types.js'
// From the build, because it starts the command that lies beside it.
import { PipeChild } from '../../src/cli/demo/pipe-child.js'
import { parseTrace, type TraceLine } from '../../src/sim/trace.js'
import { freePort } from '../ports.js'

export const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))

/** A line of the pipe. */
export type Line = ReturnType<typeof JSON.parse>

const SENDS_AT_ONCE = 100

/** A unique group name and port for one test, on loopback. */
export function ownGroup(): string[] {
  const port = freePort()
  return [`test-${process.pid}-${port}`, '--interface', '127.0.0.1', '--port', String(port)]
}

export interface Ended {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

interface RunOptions {
  readonly input?: string
  /** How much of the output is read before it is closed. Default 'all'. */
  readonly reads?: 'all' | 'some' | 'nothing'
}

/** Runs `tutti` to its end. */
export async function runTutti(
  args: readonly string[],
  { input = '', reads = 'all' }: RunOptions = {},
): Promise<Ended> {
  const child = spawn(process.execPath, [MAIN, ...args], { stdio: 'pipe' })
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', text => {
    stdout += text
    if (reads === 'some') child.stdout.destroy()
  })
  if (reads === 'nothing') child.stdout.destroy()
  child.stderr.setEncoding('utf8').on('data', text => {
    stderr += text
  })
  // The process may end before it has read its input.
  child.stdin.on('error', () => {})
  child.stdin.end(input)
  const [code] = await once(child, 'close')
  return { code, stdout, stderr }
}

const running = new Set<PipeProcess>()

/** Ends the processes that a failed test has left running. */
export function killAll(): void {
  for (const member of running) member.kill('SIGKILL')
}

/** The commands and events of these members, as a trace for the checkers. */
export function traceOf(members: readonly PipeProcess[]): TraceLine[] {
  return members.flatMap(member => parseTrace(member.trace.map(line => JSON.stringify(line)).join('\n')))
}

/** A `tutti pipe` process, with a record of its commands and events. */
export class PipeProcess extends PipeChild {
  /** Distinguishes processes with the same name. */
  readonly id: string
  readonly events: Line[] = []
  readonly #byKind = new Map<string, Line[]>()
  /** Commands and events in their order. */
  readonly trace: Line[] = []
  readonly #unanswered = new Set<string>()

  /** @param launcher  a command that starts the process, for example in a network namespace */
  constructor(name: string, args: readonly string[], launcher: readonly string[] = [], id = name) {
    super(name, args, launcher)
    this.id = id
    running.add(this)
    this.on('event', event => this.#record(event))
    this.child.on('close', (_, signal) => {
      if (signal === 'SIGKILL') this.trace.push({ process: id, event: 'crashed' })
      running.delete(this)
    })
  }

  override command(command: Line): boolean {
    this.trace.push({ process: this.id, ...command })
    return super.command(command)
  }

  /** Sends with an id, so that the trace has the view of the message. Returns false if the pipe is full. */
  send(
    data: string,
    id: string,
    how: { readonly order?: Order; readonly safe?: boolean; readonly durable?: boolean } = {},
  ): boolean {
    this.#unanswered.add(id)
    return this.command({ op: 'send', data, id, ...how })
  }

  /** Number of sends that have neither `sent` nor `error` yet. */
  get unanswered(): number {
    return this.#unanswered.size
  }

  endInput(): void {
    this.child.stdin.end()
  }

  /** Stops reading the output, until `resume`. */
  pause(): void {
    this.child.stdout.pause()
  }

  resume(): void {
    this.child.stdout.resume()
  }

  /** Closes the output, as `| head` does. */
  closeOutput(): void {
    this.child.stdout.destroy()
  }

  get pid(): number {
    return this.child.pid!
  }

  of(event: string): readonly Line[] {
    return this.#byKind.get(event) ?? []
  }

  /** Sends messages for the given time, at least one batch. Returns their number. */
  sendFor(seconds: number, padding = ''): Promise<number> {
    const endMs = performance.now() + seconds * 1000
    return this.sendWhile(() => performance.now() < endMs, padding)
  }

  /** Sends messages in batches, each after the group has accepted the last one. Returns their number. */
  async sendWhile(condition: () => boolean, padding = ''): Promise<number> {
    let sent = 0
    do {
      for (let i = 0; i < SENDS_AT_ONCE; i++) this.send(`${this.name} ${sent} ${padding}`, String(sent++))
      await this.until(() => this.of('sent').length === sent)
    } while (condition())
    return sent
  }

  /** Resolves once the condition holds; fails if the process ends before that. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) {
      if (this.hasEnded) throw new Error(`${this.name} has ended: ${this.stderr}`)
      await once(this, 'change')
    }
  }

  async first(event: string): Promise<Line> {
    await this.until(() => this.of(event).length > 0)
    return this.of(event)[0]
  }

  async stats(): Promise<Line> {
    const before = this.of('stats').length
    this.command({ op: 'stats' })
    await this.until(() => this.of('stats').length > before)
    return this.of('stats').at(-1)
  }

  /** @param signal  replaces the command, except in the trace */
  async leave(signal?: NodeJS.Signals): Promise<number | null> {
    if (signal === undefined) this.command({ op: 'leave' })
    else {
      this.trace.push({ process: this.id, op: 'leave' })
      this.kill(signal)
    }
    return this.ended
  }

  #record(event: Line): void {
    this.events.push(event)
    const kind = this.#byKind.get(event.event)
    if (kind === undefined) this.#byKind.set(event.event, [event])
    else kind.push(event)
    this.trace.push({ process: this.id, ...event })
    if (event.id !== undefined && event.event !== 'view') this.#unanswered.delete(event.id)
  }
}
