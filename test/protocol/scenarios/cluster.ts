import { type Group, type JoinOptions, openGroup, type Waiting } from 'tutti'
import { Simulation } from 'tutti/sim'
import type { ViewEvent } from '../../../src/types.js'

/** Simulated servers that run one group with common options. */
export class Cluster {
  readonly sim: Simulation
  /** By name: the running members whose `join` has resolved. */
  readonly groups: Record<string, Group> = {}
  /** By name: the last report of a call that waits. */
  readonly waits: Record<string, Waiting> = {}
  /** By name: the views of its last process. */
  readonly views: Record<string, ViewEvent[]> = {}
  /** By name: the messages and exclusions of its last process. */
  readonly logs: Record<string, string[]> = {}
  readonly warnings: { readonly name: string; readonly code: string }[] = []
  readonly #common: JoinOptions

  constructor(seed: number, common: JoinOptions = {}) {
    this.sim = new Simulation({ seed })
    this.#common = common
  }

  /** Starts a process, and lets no time pass. @param open  of its release */
  async start(name: string, options: JoinOptions = {}, open = openGroup): Promise<Group> {
    const waiting = (report: Waiting) => {
      this.waits[name] = report
    }
    const warn = ({ code }: { code?: string }) => code && this.warnings.push({ name, code })
    const logger = { info() {}, warn }
    const group = await this.sim.start('shop', { logger, ...this.#common, ...options, name, waiting }, open)
    this.groups[name] = group
    this.views[name] = []
    this.logs[name] = []
    void collectEvents(group, this.views[name], this.logs[name])
    return group
  }

  /** Starts a process, and gives it a second. */
  async add(name: string, options: JoinOptions = {}, open = openGroup): Promise<void> {
    void this.start(name, options, open)
    await this.sim.run(1_000)
  }

  /** Starts a process whose network works only after it has founded a group. */
  async addLate(name: string, options: JoinOptions = {}, open = openGroup): Promise<void> {
    const connect = this.sim.partition([name])
    await this.add(name, options, open)
    connect()
  }

  crash(name: string, isSilent = false): void {
    delete this.groups[name]
    this.sim.crash(name, { isSilent })
  }

  async leave(name: string): Promise<void> {
    await this.sim.until(this.groups[name].leave())
    delete this.groups[name]
  }

  /** Lets time pass until these members are the voters of one view without others. */
  untilOne(...names: string[]): Promise<void> {
    const isOne = (name: string) => {
      const members = this.groups[name]?.view.members
      const isCurrent = ({ name, incarnation, voter }: Group['self']) =>
        voter && names.includes(name) && incarnation === this.groups[name]?.self.incarnation
      return members?.length === names.length && members.every(isCurrent)
    }
    return this.sim.runUntil(() => names.every(isOne), 9_000)
  }

  /** Names of the members that consider themselves the leader. */
  get leaders(): string[] {
    return Object.keys(this.groups).filter(name => this.groups[name].leader?.name === name)
  }

  lastView(name: string): ViewEvent {
    return this.views[name].at(-1)!
  }
}

async function collectEvents(group: Group, views: ViewEvent[], log: string[]): Promise<void> {
  for await (const event of group) {
    if (event.type === 'view') views.push(event)
    else if (event.type === 'excluded') log.push('excluded')
    else if (event.type === 'message') log.push(`${event.from.name}: ${event.text()}`)
    else if (event.type === 'told') log.push(`${event.from.name} to me: ${event.text()}`)
  }
}
