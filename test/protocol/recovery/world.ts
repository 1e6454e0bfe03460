import { text } from 'node:stream/consumers'
import type { Group, JoinOptions, TuttiError } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { Simulation, type SimulationOptions } from 'tutti/sim'

/** An application whose state is the list of its messages. */
export interface Application {
  readonly group: Group
  readonly texts: string[]
  readonly errors: TuttiError[]
}

/** A simulated network for members with logs. They sync only when the protocol requires it. */
export class World extends Simulation {
  constructor(options: SimulationOptions = {}) {
    super({ seed: 1, packetBytes: 512, receiveBufferBytes: 65_536, ...options })
  }

  async start(name: string, options: JoinOptions = {}): Promise<Application> {
    const texts: string[] = []
    const errors: TuttiError[] = []
    const group = await this.join('orders', {
      name,
      packetBytes: 512,
      log: { dir: 'log', sync: 'never' },
      state: {
        snapshot: () => JSON.stringify(texts),
        restore: async chunks => texts.splice(0, texts.length, ...JSON.parse(await text(chunks))),
      },
      waiting: () => {},
      ...options,
    })
    group.on('message', message => texts.push(message.text()))
    group.on('reset', () => texts.splice(0))
    group.on('error', error => errors.push(error))
    return { group, texts, errors }
  }

  /** Starts a, b and c, in this order of seniority. Resolves when their view is on disk. */
  async startThree(): Promise<Application[]> {
    const members = [await this.start('a'), await this.start('b'), await this.start('c')]
    await this.run(100)
    return members
  }

  /** Starts members at the same time. Resolves when they have read their logs. */
  async restart(...names: string[]): Promise<Application[]> {
    const members = await Promise.all(names.map(name => this.start(name)))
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

  /** Sends messages that fill many segments. */
  async fill({ group }: Application, count = 150): Promise<void> {
    for (let i = 0; i < count; i++) await this.until(group.send(`${i}`.padEnd(200)))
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
