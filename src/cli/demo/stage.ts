import { randomInt } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Command } from 'commander'
import { FAILED } from '../exit.js'
import { print } from '../terminal.js'
import { PipeChild, type PipeEvent } from './pipe-child.js'
import { causeAt } from './view-line.js'

/** How long a demo waits for its members at each step. */
export const STEP_MS_MAX = 30_000

/** A member of a named demo, with all its events. */
export class DemoPlayer extends PipeChild {
  readonly events: PipeEvent[] = []
  /** Resolves when the member has left or was killed; rejects if it failed. */
  readonly exited: Promise<void> = this.ended.then(code => {
    if (code !== 0 && !this.isKilled) throw this.failure()
  })

  constructor(name: string, args: readonly string[]) {
    super(name, args)
    this.on('event', event => this.events.push(event))
  }

  /** Calls `say` with each future view of this member, and its cause. */
  narrateViews(say: (line: string) => void): void {
    this.on('event', ({ event, id }) => {
      if (event !== 'view') return
      const views = this.events.filter(each => each.event === 'view')
      say(`view ${id}: ${causeAt(views, views.length - 1) ?? `${this.name} joined again`}`)
    })
  }
}

/** The processes of a demo. They meet on loopback, and none outlives the demo. */
export class DemoStage {
  /** A temporary directory, for logs and keys. */
  readonly dir = mkdtempSync(join(tmpdir(), 'tutti-demo-'))
  readonly #id = `${process.pid}-${randomInt(2 ** 32)}`
  readonly #port = String(randomInt(20_000, 32_000))
  readonly #members: PipeChild[] = []
  readonly #changes = new EventEmitter()
  readonly #stopped = new AbortController()
  readonly signal: AbortSignal = this.#stopped.signal

  /**
   * Runs a demo and sets the exit code.
   * @param perform  resolves with whether the demo has shown what it claims
   */
  static async run(perform: (stage: DemoStage) => Promise<boolean>): Promise<void> {
    const stage = new DemoStage()
    const interrupt = (): void => stage.#stop(new Error('interrupted'))
    process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
    process.once('exit', () => {
      interrupt()
      rmSync(stage.dir, { recursive: true, force: true, maxRetries: 5 })
    })
    try {
      process.exitCode = (await perform(stage)) ? 0 : FAILED
    } catch (error) {
      // The first failure is the cause; `error` may only be its consequence.
      throw stage.signal.reason ?? error
    } finally {
      stage.#stop(new Error('the demo is over'))
      await Promise.allSettled(stage.#members.map(member => member.ended))
    }
  }

  /** The first arguments of `tutti pipe`. A demo with several groups names each. */
  meetingPoint(group = 'demo'): string[] {
    return [`${group}-${this.#id}`, '--interface', '127.0.0.1', '--port', this.#port]
  }

  /** @param args  further options of `tutti pipe` */
  start(name: string, args: readonly string[], group?: string): DemoPlayer {
    return this.adopt(new DemoPlayer(name, [...this.meetingPoint(group), ...args]))
  }

  /** Ends the demo if the member fails, and the member when the demo ends. */
  adopt<Member extends PipeChild & { readonly exited: Promise<void> }>(member: Member): Member {
    if (this.signal.aborted) member.kill()
    member.on('change', () => this.#changes.emit('change'))
    member.exited.catch(error => this.#stop(error))
    this.#members.push(member)
    return member
  }

  /**
   * Resolves with the first truthy result of `find`, which runs whenever a member has written events.
   * @param awaited  what is being waited for, for the error message
   */
  async until<T>(awaited: string, find: () => T | undefined | false): Promise<T> {
    const timer = setTimeout(() => this.#stop(notInTime(awaited)), STEP_MS_MAX)
    try {
      for (;;) {
        this.signal.throwIfAborted()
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

export function notInTime(awaited: string): Error {
  const remedy =
    'This machine may be too busy for so many members. If it is not, run `tutti probe --interface 127.0.0.1`.'
  return new Error(`waited ${STEP_MS_MAX / 1000} s for ${awaited}. ${remedy}`)
}

/** The script of a subcommand of `tutti demo`. `held` tells whether it has shown what it claims. */
export type DemoScript = (stage: DemoStage, say: (line: string) => void) => Promise<{ readonly held: boolean }>

/** With --json, the script's result is printed instead of what it says. */
export function namedDemo(name: string, description: string, perform: DemoScript): Command {
  return new Command(name)
    .description(description)
    .option('--json', 'print only one JSON object, at the end')
    .exitOverride()
    .action(({ json }: { json?: boolean }) =>
      DemoStage.run(async stage => {
        const result = await perform(stage, line => json || print([line]))
        if (json) print([JSON.stringify(result)])
        return result.held
      }),
    )
}
