import type { Group, JoinOptions } from 'tutti'
import type { Simulation, SimulationOptions } from 'tutti/sim'
import { World } from './world.js'

/** 100 Mbit/s. */
export const LINK = { bytesPerMs: 12_500 }

/** Members that read everything at once, unless they are among the `deaf`. The first one has the options `ofFirst`. */
export async function lanOf(
  names: string,
  network: SimulationOptions = {},
  ofFirst: JoinOptions = {},
  ofAll: JoinOptions = {},
  deaf = '',
): Promise<{ sim: Simulation; groups: Group[] }> {
  const sim = new World(
    { seed: 3, receiveBufferBytes: 8_388_608, latencyMs: [0.1, 0.15], ...network },
    { logger: undefined, ...ofAll },
  )
  const groups: Group[] = []
  for (const name of names) {
    const group = await sim.member(name, groups.length === 0 ? ofFirst : {})
    if (!deaf.includes(name)) group.on('message', () => {}).on('told', () => {})
    groups.push(group)
  }
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
  await sim.run(500)
  return { sim, groups }
}

/** Sends as fast as the member may, until `stop` is called. */
export class Feed {
  /** Of the messages that were accepted. */
  bytes = 0
  readonly #done: Promise<void>
  #isStopped = false

  /** @param to  name of the only receiver; default: the group */
  constructor(group: Group, messageBytes = 1_000, to?: string) {
    const message = new Uint8Array(messageBytes)
    const receiver = group.view.members.find(({ name }) => name === to)
    this.#done = this.#run(messageBytes, () =>
      receiver ? group.tell(receiver, message) : group.send(message, { durable: false }),
    )
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#done
  }

  async #run(messageBytes: number, send: () => Promise<unknown>): Promise<void> {
    for (; !this.#isStopped; this.bytes += messageBytes) await send()
  }
}

/** A loop that needs `ms` for each message. */
export class SlowReader {
  ms: number
  messages = 0
  /** It reads nothing before this time. */
  pausedUntilMs = 0
  /** The reasons of the events 'excluded' to which it has come. */
  readonly exclusions: string[] = []

  constructor(sim: Simulation, group: Group, ms: number) {
    this.ms = ms
    void this.#run(sim, group)
  }

  async #run(sim: Simulation, group: Group): Promise<void> {
    for await (const event of group) {
      if (event.type === 'excluded') this.exclusions.push(event.reason)
      if (event.type !== 'message' && event.type !== 'told') continue
      this.messages++
      const ms = Math.max(this.ms, this.pausedUntilMs - sim.nowMs)
      if (ms > 0) await sim.sleep(ms)
    }
  }
}

/** What `read` returns every 50 ms. */
export async function samples<T>(sim: Simulation, ms: number, read: () => T): Promise<T[]> {
  const all: T[] = []
  for (let passedMs = 0; passedMs < ms; passedMs += 50) {
    await sim.run(50)
    all.push(read())
  }
  return all
}
