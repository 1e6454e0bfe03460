import type { JoinOptions, Waiting } from 'tutti'
import { type Application, World } from './world.js'

/** A simulated network for a logged group that states its size. */
export class SeatedWorld extends World {
  servers = 3
  /** By name: the last report of a call that waits. */
  readonly waits = new Map<string, Waiting>()

  override start(name: string, options: JoinOptions = {}): Promise<Application> {
    return super.start(name, { servers: this.servers, waiting: report => this.waits.set(name, report), ...options })
  }

  /** Starts the servers, which are senior in this order. */
  async found(names = ['a', 'b', 'c'], options: JoinOptions = {}): Promise<Application[]> {
    this.servers = names.length
    const joins: Promise<Application>[] = []
    for (const name of names) {
      joins.push(this.start(name, options))
      await this.run(500)
    }
    const members = await Promise.all(joins)
    await this.run(200)
    return members
  }

  /** Starts a server with an empty disk. */
  replace(name: string, options: JoinOptions = {}): Promise<Application> {
    return this.start(name, { log: { dir: 'new', sync: 'never' }, ...options })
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
