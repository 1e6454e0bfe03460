import { text } from 'node:stream/consumers'
import { type FaultyEvent, type Group, type JoinOptions, openGroup, type TuttiError, type Waiting } from 'tutti'
import { SeededRandom, type SimulationOptions } from 'tutti/sim'
import { Liar } from '../../campaigns/workloads/byzantine/liar.js'
import { rosterOf } from '../../src/group/byzantine.js'
import { checkOptions } from '../../src/runtime/options.js'
import { guardedLogger } from '../warnings/warnings.js'
import { resizable } from './resizable.js'
import { World } from './world.js'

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
export class ByzantineWorld extends World<App> {
  /** Every report of a call that waits. */
  readonly reports: Waiting[] = []
  readonly #setup: Setup

  constructor(setup: Setup = {}, options: SimulationOptions = {}) {
    super(options)
    this.#setup = setup
  }

  startAll(names = 'abcd', setups: Record<string, Setup> = {}): Promise<App[]> {
    return this.until(Promise.all([...names].map(name => this.spawn(name, setups[name]))))
  }

  override async spawn(name: string, setup: Setup = {}): Promise<App> {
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
      waiting: (waiting: Waiting) => this.reports.push(waiting),
      logger: guardedLogger(({ code }) => app.warnings.push(code)),
      ...rest,
    }
    app.group = await this.launch(host, 'g', options, (group, _, ports) => {
      app.liar = new Liar(this, ports, rosterOf(checkOptions(group, options), ports), name, new SeededRandom(1))
      app.resize = resizable(app.liar)
      return openGroup(group, options, { ...ports, network: app.liar })
    })
    if (reads) app.group.on('message', message => app.texts.push(message.text()))
    app.group.on('faulty', fault => app.faults.push(fault)).on('error', error => app.errors.push(error))
    return app
  }

  /** Sends one message for each height. */
  async talk({ group }: App, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.until(group.send(`${group.self.name} at ${this.nowMs}`))
    await this.run(20)
  }
}
