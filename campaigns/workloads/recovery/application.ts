import { text } from 'node:stream/consumers'
import type { Message } from '../../../src/base/delivery.js'
import type { TuttiError } from '../../../src/base/errors.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { Violation } from '../../../src/sim/checkers/index.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Holding, ReceivedLine } from './checkers.js'
import type { FlaggedDelivery } from './replay-flags.js'

/** What the application of a host does in one run. */
export interface RecoveryProgram {
  readonly options: JoinOptions
  readonly hasState: boolean
  readonly hasMap: boolean
  /** Errors that no fault of the campaign explains. */
  readonly errors: Violation[]
  /** The sender of each message so far, by its text. */
  readonly sent: ReadonlyMap<string, string>
  readonly deliveries: FlaggedDelivery[]
  /** How long a process waits before it opens the map. */
  mapDelayMs(): number
}

/** An application whose messages are its state. */
export class Orders implements Application {
  readonly process: HostProcess
  map: ReplicatedMap<number> | undefined
  lines: ReceivedLine[] = []
  readonly #program: RecoveryProgram
  /** The messages that were sent before this process first recovered. */
  #earlier: ReadonlySet<string> | undefined
  /** The messages in the states that this process has restored. */
  readonly #restored = new Set<string>()

  constructor(process: HostProcess, program: RecoveryProgram) {
    this.process = process
    this.#program = program
    this.#run().catch(error => {
      if (!process.isRunning) return
      this.#note(error)
      if (!process.isLeaving) process.kill()
    })
  }

  get unfinished(): string | undefined {
    return this.#program.hasMap && this.map === undefined ? 'has not opened the map' : undefined
  }

  get holding(): Holding {
    return { name: this.process.host, lines: this.lines, entries: [...(this.map ?? [])] }
  }

  leave(): void {
    if (this.process.group !== undefined) this.process.leave().catch(() => {})
  }

  /** @param lag  if given, the checkpoint is an explicit one without that many of the last messages */
  checkpoint(lag?: number): void {
    const lines = lag === undefined ? [] : this.lines.slice(0, Math.max(0, this.lines.length - lag))
    const given = lines.length === 0 ? undefined : { index: lines.at(-1)!.index, data: JSON.stringify(lines) }
    this.process.group?.checkpoint(given).catch(error => this.#note(error))
  }

  async #run(): Promise<void> {
    const { process } = this
    const { options, hasState, hasMap, mapDelayMs } = this.#program
    const state = {
      snapshot: () => JSON.stringify(this.lines),
      restore: async (chunks: AsyncIterable<Buffer>) => {
        this.lines = JSON.parse(await text(chunks))
        for (const line of this.lines) this.#restored.add(line.text)
      },
    }
    const group = await process.join({ ...options, state: hasState ? state : undefined })
    group.on('message', message => this.#onMessage(message))
    group.once('recovered', () => {
      this.#earlier = new Set(this.#program.sent.keys())
    })
    group.on('reset', () => this.lines.splice(0))
    group.on('error', error => this.#note(error))
    if (!hasMap) return
    await process.sleep(mapDelayMs())
    this.map = await process.release.ReplicatedMap.open<number>(group, 'stock')
  }

  #onMessage(message: Message<'message'>): void {
    const { host, id } = this.process
    const text = message.text()
    this.lines.push({ index: message.index!, from: message.from.name, text })
    if (this.#program.options.log === undefined) return
    const isOfOwnTime = this.#earlier?.has(text) === false && !this.#restored.has(text)
    this.#program.deliveries.push({ host, process: id, text, replay: message.replay, isOfOwnTime })
  }

  #note({ code, message }: TuttiError): void {
    if (code === 'ERR_TUTTI_LEFT' || /(EIO|ENOSPC): simulated/.test(message)) return
    const what = `had the error ${code}: ${message}`
    this.#program.errors.push({ checker: 'no-errors', process: this.process.host, what })
  }
}
