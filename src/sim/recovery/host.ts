import { text } from 'node:stream/consumers'
import type { TuttiError } from '../../errors.js'
import type { Group } from '../../group/group.js'
import { ReplicatedMap } from '../../recipes/map.js'
import type { JoinOptions } from '../../runtime/join-options.js'
import type { Violation } from '../checkers/index.js'
import type { SimDisk } from '../sim-disk.js'
import type { Simulation } from '../simulation.js'
import type { Holding, Line } from './checkers.js'

/** The application of all hosts in one run. */
export interface Program {
  readonly options: JoinOptions
  readonly hasState: boolean
  readonly hasMap: boolean
  /** How long a process waits before it opens the map. */
  mapDelayMs(): number
}

/** One run of the application. Its messages are its state. */
interface Process {
  group?: Group
  map?: ReplicatedMap<number>
  lines: Line[]
  isLeaving?: boolean
}

/** A simulated host, which runs one process of the application at a time. */
export class Host {
  readonly name: string
  /** Null: none runs. */
  process: Process | null = null
  /** Errors that no fault of the campaign explains. */
  readonly errors: Violation[] = []
  readonly #sim: Simulation
  readonly #program: Program

  constructor(name: string, sim: Simulation, program: Program) {
    this.name = name
    this.#sim = sim
    this.#program = program
  }

  get disk(): SimDisk {
    return this.#sim.disk(this.name, 'log')
  }

  get holding(): Holding {
    return { name: this.name, lines: this.process!.lines, entries: [...(this.process!.map ?? [])] }
  }

  start(): void {
    if (this.process !== null) return
    const process: Process = { lines: [] }
    this.process = process
    this.#run(process).catch(error => this.#failed(process, error))
  }

  kill(losesPower: boolean): void {
    if (this.process === null) return
    this.process = null
    this.#sim.crash(this.name, { losesPower })
  }

  leave(): void {
    if (this.process?.group === undefined) return
    this.process.isLeaving = true
    this.process.group.leave().catch(() => {})
  }

  checkpoint(): void {
    this.process?.group?.checkpoint().catch(error => this.#note(error))
  }

  async #run(process: Process): Promise<void> {
    const { options, hasState, hasMap, mapDelayMs } = this.#program
    const state = {
      snapshot: () => JSON.stringify(process.lines),
      async restore(chunks: AsyncIterable<Buffer>) {
        process.lines = JSON.parse(await text(chunks))
      },
    }
    const group = await this.#sim.join('orders', { ...options, name: this.name, state: hasState ? state : undefined })
    process.group = group
    group.on('message', message =>
      process.lines.push({ index: message.index!, from: message.from.name, text: message.text() }),
    )
    group.on('reset', () => process.lines.splice(0))
    group.on('error', error => this.#note(error))
    group.on('left', () => this.process === process && this.kill(false))
    if (!hasMap) return
    await this.#sim.sleep(mapDelayMs())
    process.map = await ReplicatedMap.open<number>(group, 'stock')
  }

  #failed(process: Process, error: TuttiError): void {
    if (this.process !== process) return
    this.#note(error)
    this.kill(false)
  }

  #note(error: TuttiError): void {
    const isExplained = error.code === 'ERR_TUTTI_LEFT' || /(EIO|ENOSPC): simulated/.test(error.message)
    if (!isExplained)
      this.errors.push({
        checker: 'no-errors',
        process: this.name,
        what: `had the error ${error.code}: ${error.message}`,
      })
  }
}
