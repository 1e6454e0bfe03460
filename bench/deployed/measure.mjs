// A feed as docs/operations/production.md deploys it, beside JetStream with the same guarantees.
import { chownSync } from 'node:fs'
import { whyNoNamespaces } from '../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { asNobodyIn, NOBODY } from '../harness/nobody.mjs'
import { LanFeed } from '../history/lan-feed.mjs'
import { jetstream, tutti } from '../history/systems.mjs'

export const SETTINGS = {
  consumers: 3,
  messageBytes: 1_000,
  smallBytes: 200,
  perSecond: 100,
  inFlight: 1_000,
  pacedSeconds: 6,
  seconds: 3,
  warmUpSeconds: 20,
}

export const SMOKE = { inFlight: 20, pacedSeconds: 0.2, seconds: 0.1, warmUpSeconds: 0 }

export const columnsOf = ({ perSecond, messageBytes, smallBytes }) => ({
  p50Ms: `${perSecond.toLocaleString('en-US')} messages/s: p50, ms`,
  p99Ms: 'p99, ms',
  cpuMs: 'CPU per message, ms',
  perSecond: `full rate, ${messageBytes.toLocaleString('en-US')} B: messages/s`,
  smallPerSecond: `${smallBytes.toLocaleString('en-US')} B: messages/s`,
  pastPerSecond: 'catching up: messages/s',
})

export const JETSTREAM = jetstream({ isEncrypted: true, syncsEachWrite: true })

/** @param isOrdinaryUser  the members run as `nobody`, with receive buffers of 208 KiB */
export const deployedTutti = ({ build, isMulticast = false, isOrdinaryUser = false } = {}) => ({
  ...tutti({ build, isEncrypted: true, hasPeers: !isMulticast }),
  isOrdinaryUser,
})

const SMALL_BUFFERS = new URL('../harness/small-buffers.mjs', import.meta.url)
/** The floods of a warm-up are short, because each one corrects the number of messages in the next. */
const WARM_UP_FLOOD_SECONDS = 1

/**
 * Measures the rows in turns until the caller stops, and yields a list of `[label, figures]` for each round. A row has
 * a `label`, a `system`, and any settings of its own. Rows with the same system and as many consumers share processes.
 */
export async function* measure(rows, settings) {
  const obstacle = whyNoNamespaces()
  if (obstacle !== undefined) throw new Error(obstacle)
  const deployments = []
  try {
    const turns = []
    for (const { label, system, ...own } of rows) {
      const load = { ...settings, ...own }
      let deployment = deployments.find(each => each.system === system && each.consumers === load.consumers)
      if (deployment === undefined) {
        deployment = new DeployedFeed(system, load.consumers)
        deployments.push(deployment)
        await deployment.start()
      }
      await deployment.warmUp(load)
      turns.push(async () => [label, await deployment.measure(load)])
    }
    for (;;) yield await measureShuffled(turns, turn => turn())
  } finally {
    for (const deployment of deployments) await deployment.stop()
  }
}

class DeployedFeed extends LanFeed {
  constructor(system, consumers) {
    super(system, consumers)
    this.consumers = consumers
  }

  async start() {
    this.lan.setArrivals('merged')
    if (!this.system.isOrdinaryUser) return super.start()
    chownSync(this.dir, NOBODY, NOBODY)
    return super.start({ launcher: [...asNobodyIn(this.dir), `NODE_OPTIONS=--import=${SMALL_BUFFERS}`] })
  }

  async warmUp(load) {
    const endMs = performance.now() + 1_000 * load.warmUpSeconds
    do await this.#bulk({ ...load, seconds: Math.min(load.seconds, WARM_UP_FLOOD_SECONDS) })
    while (performance.now() < endMs)
    await this.pace({ ...load, seconds: load.pacedSeconds })
  }

  async measure(load) {
    const paced = await this.pace({ ...load, seconds: load.pacedSeconds })
    return { ...paced, ...(await this.#bulk(load)) }
  }

  async #bulk(load) {
    const small = load.smallBytes && { smallPerSecond: await this.flood({ ...load, messageBytes: load.smallBytes }) }
    return { ...small, perSecond: await this.flood(load), pastPerSecond: await this.catchUp() }
  }
}
