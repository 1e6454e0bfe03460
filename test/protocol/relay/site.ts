import { type Group, type JoinOptions, openGroup } from 'tutti'
import { TopicBus } from 'tutti/bus'
import type { SimulationOptions } from 'tutti/sim'
import { World } from '../../setup/world.js'

export const SERVERS = ['a', 'b', 'c']
/** The options of `tutti serve`. */
export const SERVER = {
  servers: 3,
  witness: true,
  receive: true,
  confirm: 'majority',
  failureTimeoutMs: 3_000,
  log: { dir: 'log' },
} as const

export const clientNames = (count: number): string[] => Array.from({ length: count }, (_, i) => `client${i}`)

/** Three servers with `peers`, and clients that answer each other's requests. */
export class Site extends World {
  readonly buses: Record<string, TopicBus> = {}
  /** The names of the members, once for each exclusion. */
  readonly excluded: string[] = []

  constructor(network: SimulationOptions = {}, common: JoinOptions = {}) {
    super({ seed: 1, peers: true, multicast: false, receiveBufferBytes: 4 << 20, ...network }, common)
  }

  get clients(): string[] {
    return Object.keys(this.buses)
  }

  async addServers(options: JoinOptions = SERVER): Promise<this> {
    for (const name of SERVERS) await this.add(name, options)
    for (const name of SERVERS) this.groups[name].on('excluded', () => this.excluded.push(name))
    return this
  }

  /** `peers` lists none of them. */
  async addClients(names: readonly string[], options: JoinOptions = {}): Promise<void> {
    const joins = names.map(name => this.start('orders', this.optionsOf(name, { voter: false, ...options }), openGroup))
    for (const group of await this.until(Promise.all(joins))) this.#serve(group)
    await this.run(1_000)
  }

  #serve(group: Group): void {
    const { name } = group.self
    this.groups[name] = group.on('batch', () => {}).on('excluded', () => this.excluded.push(name))
    this.buses[name] = new TopicBus(group)
    this.buses[name].respond(`echo.${name}`, value => value)
  }

  /** Drops all packets between these hosts. Returns a function that ends that. */
  separate(names: readonly string[]): () => void {
    const ends = names.flatMap(from => names.filter(to => to !== from).map(to => this.cut(from, to)))
    return () => {
      for (const end of ends) end()
    }
  }

  /** Each client asks the next one, again and again, while `during` runs. Returns the longest wait for an answer. */
  async longestRequestMs(during: () => Promise<unknown>, clients = this.clients): Promise<number> {
    let [longestMs, isOver] = [0, false]
    const loops = clients.map(async (name, i) => {
      for (; !isOver; await this.sleep(50)) {
        const fromMs = this.nowMs
        await this.buses[name].request(`echo.${clients[(i + 1) % clients.length]}`, 1, { timeoutMs: 20_000 })
        longestMs = Math.max(longestMs, this.nowMs - fromMs)
      }
    })
    await during()
    isOver = true
    await this.until(Promise.all(loops))
    return longestMs
  }

  /** Lets a member send as fast as it can, until the returned function is called. That returns the bytes sent. */
  flood(name: string, payload = new Uint8Array(8_000)): () => number {
    let [bytes, isOver] = [0, false]
    for (let lane = 0; lane < 32; lane++) {
      void (async () => {
        while (!isOver)
          await this.groups[name].send(payload).then(
            () => (bytes += payload.length),
            () => this.sleep(100),
          )
      })()
    }
    return () => {
      isOver = true
      return bytes
    }
  }

  /** The packets that arrive at the members of that name in a second, on average. */
  async arrivalsPerSecond(names: readonly string[], seconds = 5): Promise<number> {
    let packets = 0
    for (const name of names) this.onArrival(name, () => packets++)
    await this.run(1_000 * seconds)
    return packets / seconds
  }

  namesIn(member: string): string[] {
    return this.groups[member].view.members.map(({ name }) => name)
  }
}
