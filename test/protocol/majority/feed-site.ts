import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import type { SimulationOptions } from 'tutti/sim'
import { PacketCensus, type PacketCounts } from '../../../src/sim/packet-census.js'
import { MajorityWorld } from './world.js'

export interface Client {
  readonly name: string
  readonly group: Group
  readonly bus: TopicBus
  /** When each message has reached the client's subscription, by its number. */
  readonly readAtMs: number[]
}

/** With so much between checkpoints, the simulated disks have segments of the real size. */
const SERVER = {
  witness: true,
  log: { dir: 'log', checkpointBytes: 1 << 26 },
  confirm: 'majority',
  failureTimeoutMs: 3_000,
}

interface Layout {
  readonly servers?: string
  readonly consumers?: number
  /** The consumers subscribe with `from`. Default: true. */
  readonly resumes?: boolean
}

/** The deployment of the production page: servers that read nothing, a publisher and consumers. */
export class FeedSite extends MajorityWorld {
  readonly servers: Record<string, Group> = {}
  readonly consumers: Client[] = []
  publisher!: Client
  #published = 0

  static async of({ servers = 'abc', consumers = 3, resumes = true }: Layout = {}, network: SimulationOptions = {}) {
    const site = new FeedSite({ receiveBufferBytes: 4 << 20, ...network })
    const options = { ...SERVER, servers: servers.length }
    const joined = [...servers].map(async name => {
      site.servers[name] = await site.#join(name, options)
    })
    await Promise.all(joined)
    site.publisher = await site.client('publisher')
    for (let i = 0; i < consumers; i++) site.consumers.push(await site.consumer(`consumer-${i}`, resumes))
    await site.run(2_000)
    return site
  }

  #join(name: string, options: object): Promise<Group> {
    if (this.optionsOf(name).peers) this.dns.list(name)
    return this.member(name, options)
  }

  async client(name: string): Promise<Client> {
    const group = await this.#join(name, { voter: false })
    return { name, group, bus: new TopicBus(group), readAtMs: [] }
  }

  async consumer(name: string, resumes: boolean): Promise<Client> {
    const client = await this.client(name)
    this.subscribe(client, resumes)
    return client
  }

  subscribe({ bus, readAtMs }: Client, resumes: boolean) {
    const callback = ({ data }: { data: unknown }) => {
      readAtMs[(data as { n: number }).n] ??= this.nowMs
    }
    return bus.subscribe('>', { ...(resumes && { from: 'now' }), callback })
  }

  /** The servers' names, beginning with the sequencer. */
  get ranked(): string[] {
    return this.publisher.group.view.members.map(({ name }) => name).filter(name => name in this.servers)
  }

  slowDisks(ms: number, names = this.ranked): void {
    for (const name of names) this.disk(name, 'log').syncDelayMs = ms
  }

  /** Resolves to the message's number, its start, and how long the call has taken. */
  async publish(options = {}, { bus } = this.publisher, text = '') {
    const [n, atMs] = [this.#published++, this.nowMs]
    await bus.publish('line', { n, text }, options)
    return { n, atMs, ms: this.nowMs - atMs }
  }

  /** Begins a call at each interval, and waits for all. */
  async paced<T>(count: number, intervalMs: number, call: () => Promise<T>): Promise<T[]> {
    const calls = []
    for (let i = 0; i < count; i++) {
      calls.push(call())
      await this.run(intervalMs)
    }
    return this.until(Promise.all(calls))
  }

  /** The packets that all hosts send while `act` runs. */
  async census(act: () => Promise<unknown>): Promise<PacketCounts> {
    const census = new PacketCensus(false)
    this.count(census)
    await act()
    return census.take()
  }
}
