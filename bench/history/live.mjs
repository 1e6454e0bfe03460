// Consumers that keep up with a publisher. Each server and each client has a host with a shaped link.
import { whyNoShapedLinks } from '../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../build/bench/harness/throughput.js'
import { labelOf } from '../stores/stores.mjs'
import { LanFeed } from './lan-feed.mjs'
import { SYSTEMS } from './systems.mjs'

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

class LiveFeed extends LanFeed {
  #settings
  #isBalanced

  /** @param isBalanced  whether JetStream's consumers are spread by hand. tutti has no such choice */
  constructor(system, isBalanced, settings) {
    super(system, settings.consumers)
    this.label = `${labelOf(system)}${isBalanced ? ', consumers placed by hand' : ''}`
    this.#settings = settings
    this.#isBalanced = isBalanced
  }

  start() {
    const [lan, isBalanced] = [this.lan, this.#isBalanced]
    for (const host of lan.hosts) lan.shape(host, { bitsPerSecond: 1e6 * this.#settings.mbit, queueBytes: QUEUE_BYTES })
    return super.start(isBalanced === undefined ? {} : { placementOf: rank => ({ rank, isBalanced }) })
  }

  async measure() {
    const { messageBytes, mbit } = this.#settings
    const perSecond = await this.flood(this.#settings)
    return { perSecond, linkPercent: (100 * 8 * messageBytes * perSecond) / (1e6 * mbit) }
  }
}
