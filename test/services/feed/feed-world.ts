import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { World } from '../../setup/world.js'

/** Three servers like those of `tutti serve`, which write a checkpoint every 20 kB, and their clients. */
export class FeedWorld extends World {
  last = 0
  /** The bus of the client `publisher`. */
  bus

  constructor(
    readonly log = {},
    simulation = {},
  ) {
    super({ path: 'trains', receiveBufferBytes: 8 << 20, ...simulation })
  }

  async begin(names = 'abc') {
    await Promise.all([...names].map(name => this.serve(name, { servers: names.length })))
    this.bus = await this.client('publisher')
    return this
  }

  serve(name, { log, ...options } = {}, open = undefined) {
    const terms = { witness: true, servers: 3, confirm: 'majority', failureTimeoutMs: 3_000, receive: true }
    const own = { log: { dir: 'log', checkpointBytes: 20_000, ...this.log, ...log } }
    return this.until(this.spawn(name, { ...terms, ...own, ...options }, open))
  }

  async client(name) {
    return new TopicBus(await this.until(this.spawn(name, { voter: false })))
  }

  /** Publishes the next numbers under `line.a`, ten at a time. */
  async publish(count, { bytes = 500, topic = 'line.a', ...options } = {}) {
    for (let left = count; left > 0; left -= 10) {
      const next = () => this.bus.publish(topic, { n: ++this.last, pad: new Uint8Array(bytes) }, options)
      await this.until(Promise.all(Array.from({ length: Math.min(10, left) }, next)))
      await this.run(30)
    }
    await this.run(100)
  }

  /** Overwrites one entry of a map with that many bytes in all. */
  async overwrite(bytes, name = 'publisher') {
    this.map ??= await this.until(ReplicatedMap.open(this.groups[name], 'sessions'))
    for (let left = bytes; left > 0; left -= 10_000) await this.until(this.map.set('cart', new Uint8Array(10_000)))
    await this.run(100)
  }

  keptFilesOf(name) {
    return [...this.disk(name, 'log').files.keys()].filter(path => /^kept\/\d/.test(path))
  }
}

/** Reads a subscription in the background. */
export function read(subscription, handle = undefined) {
  const reader = { numbers: [], messages: [], cursor: undefined, error: undefined, isDone: false }
  const loop = async () => {
    for await (const message of subscription) {
      if (handle) await handle(message)
      reader.messages.push(message)
      reader.numbers.push(message.data.n)
      reader.cursor = message.cursor
    }
    reader.isDone = true
  }
  loop().catch(error => {
    reader.error = error
  })
  return reader
}

export const range = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => first + i)
