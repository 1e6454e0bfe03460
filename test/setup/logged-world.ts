import { text } from 'node:stream/consumers'
import type { Group, JoinOptions, TuttiError } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import type { SimulationOptions } from 'tutti/sim'
import { SMALL_NETWORK, World } from './world.js'

/** An application whose state is the list of its messages. */
export interface Application {
  readonly group: Group
  readonly texts: string[]
  readonly errors: TuttiError[]
}

/** A simulated network for members with logs. They sync only when the protocol requires it. */
export class LoggedWorld extends World<Application> {
  constructor(options: SimulationOptions = {}) {
    super({ ...SMALL_NETWORK, ...options })
  }

  override async spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    const texts: string[] = []
    const errors: TuttiError[] = []
    const group = await this.member(name, {
      packetBytes: 512,
      log: { dir: 'log', sync: 'never' },
      state: {
        snapshot: () => JSON.stringify(texts),
        restore: async chunks => texts.splice(0, texts.length, ...JSON.parse(await text(chunks))),
      },
      ...options,
    })
    group.on('message', message => texts.push(message.text()))
    group.on('reset', () => texts.splice(0))
    group.on('error', error => errors.push(error))
    return { group, texts, errors }
  }

  /** Starts a, b and c, in this order of seniority. Resolves when their view is on disk. */
  async startThree(): Promise<Application[]> {
    const members = [await this.spawn('a'), await this.spawn('b'), await this.spawn('c')]
    await this.run(100)
    return members
  }

  /** Starts members at the same time. Resolves when they have read their logs. */
  async restart(...names: string[]): Promise<Application[]> {
    const members = await Promise.all(names.map(name => this.spawn(name)))
    await this.run(100)
    return members
  }

  cutPower(...names: string[]): void {
    for (const name of names) this.crash(name, { losesPower: true })
  }

  /** The writes or the syncs of these members do not end. */
  stall(call: 'write' | 'sync', ...names: string[]): void {
    for (const name of names) this.disk(name, 'log').stalling = call
  }

  async confirm({ group }: Application, message: string): Promise<void> {
    await this.until(group.send(message, { durable: true }))
  }

  /** Sends messages that fill many segments, and waits for no disk. */
  async fill({ group }: Application, count = 150): Promise<void> {
    for (let i = 0; i < count; i++) await this.until(group.send(`${i}`.padEnd(200), { durable: false }))
  }

  openMap({ group }: Application): Promise<ReplicatedMap<number>> {
    return this.until(ReplicatedMap.open<number>(group, 'stock'))
  }

  /** Whether a promise is still pending after five seconds. */
  async isPending(promise: Promise<unknown>): Promise<boolean> {
    const settled = promise.then(
      () => false,
      () => false,
    )
    return this.until(Promise.race([settled, this.sleep(5_000).then(() => true)]))
  }
}

/** A simulated network for a logged group that states its size. */
export class SeatedWorld extends LoggedWorld {
  servers = 3

  override spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    return super.spawn(name, { servers: this.servers, ...options })
  }

  /** Starts the servers, which are senior in this order. */
  async found(names = ['a', 'b', 'c'], options: JoinOptions = {}): Promise<Application[]> {
    this.servers = names.length
    const joins: Promise<Application>[] = []
    for (const name of names) {
      joins.push(this.spawn(name, options))
      await this.run(500)
    }
    const members = await Promise.all(joins)
    await this.run(200)
    return members
  }

  /** Starts a server with an empty disk. */
  replace(name: string, options: JoinOptions = {}): Promise<Application> {
    return this.spawn(name, { log: { dir: 'new', sync: 'never' }, ...options })
  }

  /** Sends a durable message, again if a restart of the group leaves its fate open. */
  async write({ group, texts }: Application, message: string): Promise<void> {
    const send = () => group.send(message, { durable: true })
    await this.until(
      send().catch(() => texts.includes(message) || send()),
      10_000,
    )
  }
}

export const namesIn = ({ group }: Application): string[] => group.view.members.map(({ name }) => name).sort()

export const votersIn = ({ group }: Application): string[] =>
  group.view.members
    .filter(({ voter }) => voter)
    .map(({ name }) => name)
    .sort()
