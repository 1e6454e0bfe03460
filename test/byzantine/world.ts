import { text } from 'node:stream/consumers'
import { pino } from 'pino'
import { type FaultyEvent, type Group, type JoinOptions, openGroup, type TuttiError, type Waiting } from 'tutti'
import { SeededRandom, Simulation, type SimulationOptions } from 'tutti/sim'
import { rosterOf } from '../../src/group/byzantine.js'
import { checkOptions } from '../../src/runtime/options.js'
import { Liar } from '../../src/sim/workloads/byzantine/liar.js'
import { resizable } from '../protocol/scenarios/resizable.js'

export const members: Readonly<Record<string, string>> = { a: 'a', b: 'b', c: 'c', d: 'd' }

export interface App {
  group: Group
  /** Its port, which is honest until a test gives it lies. */
  liar: Liar
  resize(packetBytes: number): void
  texts: string[]
  readonly faults: FaultyEvent[]
  readonly errors: TuttiError[]
  readonly warnings: string[]
}

interface Setup extends JoinOptions {
  readonly checkpointBytes?: number
  readonly firstStart?: boolean
  /** Default: those of a, b, c and d. The member's own key is the one that they list. */
  readonly members?: Readonly<Record<string, string>>
  /** Default: the member's name. */
  readonly host?: string
  /** The list of texts is the `state`. */
  readonly hasState?: boolean
  readonly reads?: boolean
}

/** A simulated Byzantine group of a, b, c and d. The first primary is a. */
export class World {
  readonly sim: Simulation
  readonly waits: Waiting[] = []
  readonly #setup: Setup

  constructor(setup: Setup = {}, options: SimulationOptions = {}) {
    this.sim = new Simulation(options)
    this.#setup = setup
  }

  join(names = 'abcd', setups: Record<string, Setup> = {}): Promise<App[]> {
    return this.sim.until(Promise.all([...names].map(name => this.start(name, setups[name]))))
  }

  async start(name: string, setup: Setup = {}): Promise<App> {
    const all = { members, ...this.#setup, ...setup }
    const { checkpointBytes, firstStart, members: listed, host = name, hasState, reads = true, ...rest } = all
    const app = { texts: [], faults: [], errors: [], warnings: [] } as unknown as App
    const state = {
      snapshot: () => JSON.stringify(app.texts),
      restore: async (chunks: AsyncIterable<Buffer>) => {
        app.texts = JSON.parse(await text(chunks))
      },
    }
    const options = {
      name,
      byzantine: { key: listed[name], members: listed, checkpointBytes, firstStart },
      state: hasState ? state : undefined,
      waiting: (waiting: Waiting) => this.waits.push(waiting),
      logger: pino({ level: 'warn' }, { write: line => app.warnings.push(JSON.parse(line).code) }),
      ...rest,
    }
    app.group = await this.sim.launch(host, 'g', options, (group, _, ports) => {
      app.liar = new Liar(this.sim, ports, rosterOf(checkOptions(group, options), ports), name, new SeededRandom(1))
      app.resize = resizable(app.liar)
      return openGroup(group, options, { ...ports, network: app.liar })
    })
    if (reads) app.group.on('message', message => app.texts.push(message.text()))
    app.group.on('faulty', fault => app.faults.push(fault)).on('error', error => app.errors.push(error))
    return app
  }

  /** Sends one message for each height. */
  async talk({ group }: App, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.sim.until(group.send(`${group.self.name} at ${this.sim.nowMs}`))
    await this.sim.run(20)
  }
}
