import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { cpuMicros } from '../peers/line-process.mjs'
import { ALL } from './messages.mjs'
import { SERVER_NAMES, Testbed } from './testbed.mjs'

/** The default of `tutti serve`. */
const KEEP_BYTES = 1 << 30

/**
 * Three servers, a publisher and consumers that can resume, each on a host of its own. Each measurement has new
 * subscriptions, and fails unless every consumer gets every message once and in order.
 */
export class LanFeed extends Testbed {
  lan
  #publisher
  #consumers
  #published = 0
  /** For each size of message, the rate of the last flood. It gives the next flood its number of messages. */
  #perSecond = new Map()
  /** The messages of the last flood, and the cursor of the first one. */
  #flooded

  constructor(system, consumers) {
    super(system, KEEP_BYTES)
    this.lan = Lan.of(SERVER_NAMES.length + 1 + consumers)
  }

  /**
   * @param launcher  program and arguments that start each process, once it is on its host
   * @param placementOf  gives the `placement` of a consumer of JetStream from its number
   */
  async start({ launcher = [], placementOf } = {}) {
    const { lan } = this
    const hosts = lan.hosts.map((_, i) => ({ address: lan.address(i), launcher: [...lan.launcher(i), ...launcher] }))
    await this.startServers(hosts.splice(0, SERVER_NAMES.length))
    this.#publisher = await this.addClient({ host: hosts.shift(), isPublisher: true })
    this.#consumers = await Promise.all(hosts.map((host, i) => this.addClient({ host, placement: placementOf?.(i) })))
  }

  /** Publishes as fast as the servers confirm. Returns the rate until every consumer has the last message. */
  async flood({ seconds, messageBytes, inFlight }) {
    // `catchUp` begins after the first message.
    const count = 1 + Math.max(inFlight, Math.ceil(seconds * (this.#perSecond.get(messageBytes) ?? 0)))
    const range = await this.#subscribeToNext(count, messageBytes)
    const beginMs = performance.now()
    const [[marks]] = await Promise.all([
      this.#askConsumers(['read', { ...range, marked: [range.first] }]),
      this.#publisher.ask(['publish', { count, messageBytes, inFlight }]),
    ])
    const perSecond = (1_000 * count) / (performance.now() - beginMs)
    this.#perSecond.set(messageBytes, perSecond)
    this.#flooded = { ...range, cursor: marks[0].cursor }
    return perSecond
  }

  /** Publishes at a steady rate. Returns the latency until confirmed, and the CPU time of all processes per message. */
  async pace({ seconds, messageBytes, perSecond }) {
    const count = Math.ceil(seconds * perSecond)
    const range = await this.#subscribeToNext(count, messageBytes)
    const beginMicros = cpuMicros(this.processes)
    const [, { p50Ms, p99Ms }] = await Promise.all([
      this.#askConsumers(['read', range]),
      this.#publisher.ask(['pace', { count, messageBytes, perSecond }]),
    ])
    return { p50Ms, p99Ms, cpuMs: (cpuMicros(this.processes) - beginMicros) / 1_000 / count }
  }

  /** One consumer resumes after the first message of the last flood. Returns its rate, from subscribing on. */
  async catchUp() {
    const { first, end, messageBytes, cursor } = this.#flooded
    const [consumer] = this.#consumers
    const beginMs = performance.now()
    await consumer.ask(['subscribe', { ...ALL, from: cursor }])
    await consumer.ask(['read', { first: first + 1, end, messageBytes }])
    return (1_000 * (end - first - 1)) / (performance.now() - beginMs)
  }

  async stop() {
    await super.stop()
    this.lan.remove()
  }

  async #subscribeToNext(count, messageBytes) {
    await this.#askConsumers(['subscribe', { ...ALL, from: 'now' }])
    this.#published += count
    return { first: this.#published - count, end: this.#published, messageBytes }
  }

  #askConsumers(command) {
    return Promise.all(this.#consumers.map(consumer => consumer.ask(command)))
  }
}
