import { BrokerProcess } from '../../build/bench/feed/brokers.js'
import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { Workspace } from '../harness/workspace.mjs'
import { aptLine } from '../peers/packages.mjs'

export const SETTINGS = { seconds: 2, warmUpSeconds: 8, inFlight: 100, characters: 200 }

const HOST = '127.0.0.1'

function ownGroup() {
  const { group, ...join } = freeGroup()
  return { group, join: { ...join, interface: HOST } }
}

/** `start(keep)` starts the servers, passes them to `keep`, and returns the options of both clients. */
export const SYSTEMS = [
  { title: '`bus.request`', library: 'request', start: ownGroup },
  { title: '`group.ask`', library: 'ask', start: ownGroup },
  {
    title: 'NATS',
    library: 'nats',
    program: 'nats-server',
    remedy: aptLine(['nats-server']),
    start: async keep => ({ url: `nats://${HOST}:${keep(await BrokerProcess.start('NATS')).port}` }),
  },
]

/** Measures the systems in turns until the caller stops. Yields a list of `[system, figures]` for each round. */
export async function* measure(systems, { seconds, warmUpSeconds, inFlight, characters }) {
  const workspace = new Workspace()
  const url = new URL('./client.mjs', import.meta.url)
  try {
    const callers = new Map()
    for (const system of systems) {
      const settings = { library: system.library, options: await system.start(workspace.keep) }
      const clients = ['caller', 'responder'].map(role => workspace.keep(new Forked(url, { ...settings, role })))
      await Promise.all(clients.map(client => client.ask(['connect'])))
      callers.set(system, clients[0])
      await figuresOf(clients[0], { inFlight, characters, seconds: warmUpSeconds / 2 })
    }
    for (;;)
      yield await measureShuffled(callers, async ([system, caller]) => [
        system,
        await figuresOf(caller, { inFlight, characters, seconds }),
      ])
  } finally {
    await workspace.stop()
  }
}

async function figuresOf(caller, load) {
  const { perSecond } = await caller.ask(['call', load])
  const { p50Ms, p99Ms } = await caller.ask(['call', { ...load, inFlight: 1 }])
  return { p50Ms, p99Ms, perSecond }
}
