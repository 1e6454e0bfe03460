// Consumers that keep up with a publisher. Each server and each client has a host with a shaped link.
import { whyNoShapedLinks } from '../../build/bench/harness/namespaces/availability.js'
import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../build/bench/harness/throughput.js'
import { labelOf } from '../stores/stores.mjs'
import { ALL } from './messages.mjs'
import { SYSTEMS } from './systems.mjs'
import { SERVER_NAMES, Testbed } from './testbed.mjs'

export const SETTINGS = {
  consumers: 8,
  mbit: 50,
  seconds: 3,
  warmUpSeconds: PLATEAU_SECONDS,
  messageBytes: 1_000,
  inFlight: 1_000,
}

export const COLUMNS = { perSecond: 'messages/s at the slowest consumer', linkPercent: '% of the link' }

/** As in the scenarios of `tutti bench links`. */
const QUEUE_BYTES = 128 << 10
const KEEP_BYTES = 1 << 30

/** Starts each system, and measures them in turns until the caller stops. Yields their rows. */
export async function* measure(systems, settings) {
  const obstacle = whyNoShapedLinks()
  if (obstacle !== undefined) throw new Error(obstacle)
  const feeds = []
  try {
    for (const system of systems) {
      for (const isBalanced of system === SYSTEMS.jetstream ? [false, true] : [undefined]) {
        const feed = new LiveFeed(system, isBalanced, settings)
        feeds.push(feed)
        await feed.start()
        const endMs = performance.now() + 1_000 * settings.warmUpSeconds
        do await feed.measure()
        while (performance.now() < endMs)
      }
    }
    for (;;) yield await measureShuffled(feeds, async feed => [feed.label, await feed.measure()])
  } finally {
    for (const feed of feeds) await feed.stop()
  }
}

class LiveFeed extends Testbed {
  #settings
  #isBalanced
  #lan
  #publisher
  #consumers
  #published = 0
  /** The rate of the last turn, which gives the next one its number of messages. */
  #perSecond = 100

  /** @param isBalanced  whether JetStream's consumers are spread by hand. tutti has no such choice */
  constructor(system, isBalanced, settings) {
    super(system, { ...settings, keepBytes: KEEP_BYTES })
    this.label = `${labelOf(system)}${isBalanced ? ', consumers placed by hand' : ''}`
    this.#settings = settings
    this.#isBalanced = isBalanced
    this.#lan = Lan.of(SERVER_NAMES.length + 1 + settings.consumers)
  }

  async start() {
    const [lan, isBalanced] = [this.#lan, this.#isBalanced]
    for (const host of lan.hosts) lan.shape(host, { bitsPerSecond: 1e6 * this.#settings.mbit, queueBytes: QUEUE_BYTES })
    const hosts = lan.hosts.map((_, i) => ({ address: lan.address(i), launcher: lan.launcher(i) }))
    await this.startServers(hosts.splice(0, SERVER_NAMES.length))
    this.#publisher = await this.addClient({ host: hosts.shift(), isPublisher: true })
    const placed = rank => (isBalanced === undefined ? {} : { placement: { rank, isBalanced } })
    this.#consumers = await Promise.all(hosts.map((host, rank) => this.addClient({ host, ...placed(rank) })))
  }

  /** From the first publish until every consumer has the last message. Each turn has new subscriptions. */
  async measure() {
    const { seconds, messageBytes, mbit } = this.#settings
    const count = Math.ceil(seconds * this.#perSecond)
    const range = { first: this.#published, end: this.#published + count }
    this.#published = range.end
    const askAll = command => Promise.all(this.#consumers.map(consumer => consumer.ask(command)))
    await askAll(['subscribe', { ...ALL, from: 'now' }])
    const beginMs = performance.now()
    await Promise.all([askAll(['read', range]), this.#publisher.ask(['publish', count])])
    const perSecond = (1_000 * count) / (performance.now() - beginMs)
    this.#perSecond = perSecond
    return { perSecond, linkPercent: (100 * 8 * messageBytes * perSecond) / (1e6 * mbit) }
  }

  async stop() {
    await super.stop()
    this.#lan.remove()
  }
}
