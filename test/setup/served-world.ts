import type { JoinOptions } from 'tutti'
import type { Application } from './logged-world.js'
import { OperatedWorld } from './operated-world.js'

export const SERVER = { servers: 3, confirm: 'majority', log: { dir: 'log', checkpointBytes: 3_000 } } as const
export const WITNESS = { ...SERVER, witness: true, state: undefined }

/** Dedicated servers and their clients. */
export class ServedWorld extends OperatedWorld {
  serve(names = 'abc', options: JoinOptions = {}): Promise<Application[]> {
    return Promise.all([...names].map(name => this.spawn(name, { ...WITNESS, ...options })))
  }

  client(name: string): Promise<Application> {
    return this.spawn(name, { voter: false, log: undefined, state: undefined })
  }

  /** Sends 60 kB of plain messages, and returns whether the logs of these servers have stayed far smaller. */
  async trims(sender: Application, names: string): Promise<boolean[]> {
    for (let i = 0; i < 60; i++) await this.confirm(sender, `${i}`.padEnd(1_000))
    const bytesOf = (name: string) =>
      [...this.disk(name, 'log').files].reduce(
        (sum, [file, { length }]) => sum + (file.endsWith('.seg') ? length : 0),
        0,
      )
    return [...names].map(name => bytesOf(name) < 30_000)
  }
}
