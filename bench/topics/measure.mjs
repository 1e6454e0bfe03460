import { BrokerProcess } from '../../build/bench/feed/brokers.js'
import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../build/bench/harness/throughput.js'
import { Workspace } from '../harness/workspace.mjs'
import { aptLine } from '../peers/packages.mjs'

export const SETTINGS = { seconds: 1.2, warmUpSeconds: PLATEAU_SECONDS, topics: 1_000, valueBytes: 100 }

const HOST = '127.0.0.1'
const NAMES = ['a', 'b', 'c']

/** `start(keep)` starts the servers, passes them to `keep`, and returns the options of the three clients. */
export const SYSTEMS = [
  {
    title: 'tutti',
    library: 'tutti',
    start() {
      const options = { ...freeGroup(), interface: HOST, expect: NAMES.length }
      return NAMES.map(name => ({ ...options, name }))
    },
  },
  {
    title: 'core NATS',
    library: 'nats',
    program: 'nats-server',
    remedy: aptLine(['nats-server']),
    async start(keep) {
      const { port } = keep(await BrokerProcess.start('NATS'))
      return NAMES.map(() => ({ url: `nats://${HOST}:${port}` }))
    },
  },
]

/** Measures the systems in turns until the caller stops. Yields a list of `[system, figures]` for each round. */
export async function* measure(systems, settings) {
  const workspace = new Workspace()
  const { keep } = workspace
  try {
    const feeds = new Map()
    for (const system of systems) {
      const setups = await system.start(keep)
      const url = new URL('./client.mjs', import.meta.url)
      const clients = setups.map(options => keep(new Forked(url, { ...settings, library: system.library, options })))
      await Promise.all(clients.map(client => client.ask(['connect'])))
      feeds.set(system, { clients, total: 0 })
      await rate(feeds.get(system), clients.length, settings.warmUpSeconds)
    }
    for (;;)
      yield await measureShuffled(feeds, async ([system, feed]) => [
        system,
        { one: await rate(feed, 1, settings.seconds), all: await rate(feed, 3, settings.seconds) },
      ])
  } finally {
    await workspace.stop()
  }
}

/** Messages per second, until every process has read all of them. */
async function rate(feed, publishers, seconds) {
  const beginMs = performance.now()
  const counts = await Promise.all(feed.clients.slice(0, publishers).map(client => client.ask(['publish', seconds])))
  const count = counts.reduce((sum, each) => sum + each)
  feed.total += count
  await Promise.all(feed.clients.map(client => client.ask(['receive', feed.total])))
  return (1_000 * count) / (performance.now() - beginMs)
}
