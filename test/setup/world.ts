import { type Group, type JoinOptions, openGroup, type View, type Waiting } from 'tutti'
import type { SimulationOptions } from 'tutti/sim'
import type { ViewEvent } from '../../src/base/types.js'
import type { CrashOptions } from '../../src/sim/simulation.js'
import { guardedLogger } from '../warnings/warnings.js'
import { Simulation } from './any-hosts.js'

const GROUP = 'orders'

/** A simulation of one group whose members share their options. Subclasses override `spawn` to add an application. */
export class World<Spawned = Group> extends Simulation {
  /** By name: the running members whose `join` has resolved. */
  readonly groups: Record<string, Group> = {}
  /** By name: the last report of a call that waits. */
  readonly waits: Record<string, Waiting> = {}
  /** By name: the views of its last process. */
  readonly views: Record<string, ViewEvent[]> = {}
  /** By name: the messages and exclusions of its last process. */
  readonly logs: Record<string, string[]> = {}
  /** As `name CODE: text`. */
  readonly warnings: string[] = []
  readonly #common: JoinOptions
  readonly #hasDns: boolean

  constructor(network: SimulationOptions = {}, common: JoinOptions = {}) {
    super(network)
    this.#hasDns = network.peers === true
    this.#common = network.peers ? { peers: ['members.example'], ...common } : common
  }

  /** Adds the common options, and callbacks that fill `waits` and `warnings`. */
  optionsOf(name: string, own: JoinOptions = {}): JoinOptions & { name: string } {
    const waiting = (report: Waiting) => {
      this.waits[name] = report
    }
    const logger = guardedLogger(({ code, message }) => this.warnings.push(`${name} ${code}: ${message}`))
    return { name, logger, waiting, ...this.#common, ...own }
  }

  /** Joins a member whose events the test reads itself. */
  member(name: string, options: JoinOptions = {}): Promise<Group> {
    return this.join(GROUP, this.optionsOf(name, options))
  }

  /** Starts a process that reads all events, and lets no time pass. @param open  `openGroup` of its release */
  async spawn(name: string, options: JoinOptions = {}, open = openGroup): Promise<Spawned> {
    if (this.#hasDns) this.dns.list(name)
    const group = await this.start(GROUP, this.optionsOf(name, options), open)
    this.groups[name] = group
    this.views[name] = []
    this.logs[name] = []
    void collectEvents(group, this.views[name], this.logs[name])
    return group as Spawned
  }

  /** Starts a process, and gives it a second. */
  async add(name: string, options: JoinOptions = {}, open = openGroup): Promise<void> {
    void this.spawn(name, options, open)
    await this.run(1_000)
  }

  /** Starts a process whose network works only after it has founded a group. */
  async addLate(name: string, options: JoinOptions = {}, open = openGroup): Promise<void> {
    const connect = this.partition([name])
    await this.add(name, options, open)
    connect()
  }

  override crash(name: string, options?: CrashOptions): void {
    delete this.groups[name]
    super.crash(name, options)
  }

  async leave(name: string): Promise<void> {
    await this.until(this.groups[name].leave())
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
    return this.runUntil(() => names.every(isOne), 9_000)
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

/** Windows that close soon. */
export const SMALL_WINDOW = { windowBytesMax: 16_384 }

/** A network with small packets and buffers, on which a few messages reach every limit. */
export const SMALL_NETWORK = { packetBytes: 512, receiveBufferBytes: 65_536 }

export const newWorld = (): World => new World({ seed: 7, ...SMALL_NETWORK })

/** Members of one group, in order of seniority; all of them vote. */
export async function membersOf(
  sim: Simulation,
  names: readonly string[],
  options: JoinOptions = {},
): Promise<Group[]> {
  const groups: Group[] = []
  const limits = { ...SMALL_WINDOW, ...options.limits }
  for (const name of names) groups.push(await sim.join(GROUP, { packetBytes: 512, ...options, limits, name }))
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
  return groups
}

export const votersOf = (view: View): number => view.members.filter(({ voter }) => voter).length

/** Logs the events of a group: `view 2: a b`, `a: hello`, `a to me: hello`, `blocked window: b`, and other events' names. */
export function listen(group: Group): string[] {
  const log: string[] = []
  group.on('view', view => log.push(`view ${view.id}: ${view.members.map(({ name }) => name).join(' ')}`))
  group.on('message', message => log.push(`${message.from.name}: ${message.text()}`))
  group.on('told', message => log.push(`${message.from.name} to me: ${message.text()}`))
  group.on('drain', () => log.push('drain'))
  group.on('excluded', () => log.push('excluded'))
  group.on('merged', (_, won) => log.push(won ? 'merged: won' : 'merged: lost'))
  group.on('lost', (_, { code }) => log.push(`lost ${code}`))
  group.on('blocked', (reason, waiting) => log.push(`blocked ${reason}: ${waiting.join(' ')}`))
  group.on('unblocked', reason => log.push(`unblocked ${reason}`))
  group.on('left', () => log.push('left'))
  group.on('error', error => log.push(`error ${error.code}`))
  return log
}

/** Logs the events of an iterator until it ends. */
export async function iterate(group: Group, log: string[] = []): Promise<string[]> {
  for await (const event of group) {
    if (event.type === 'view')
      log.push(`view ${event.view.id}: ${event.view.members.map(({ name }) => name).join(' ')}`)
    else if (event.type === 'excluded') log.push('excluded')
    else if (event.type === 'recovered') log.push(`recovered ${event.replayed}`)
    else if (event.type === 'merged') log.push(event.won ? 'merged: won' : 'merged: lost')
    else log.push(`${event.from.name}${event.type === 'told' ? ' to me' : ''}: ${event.text()}`)
  }
  return log
}
