// Rows that need a network of their own, or whose figure is a wait or traffic. Simulated time and bytes are exact.
import assert from 'node:assert/strict'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { costOf, range, times } from '../cost.mjs'
import { openMaps } from '../data.mjs'

/** By then, the leases and reports of the start are over. */
const SETTLE_MS = 6_000
const BURST = 100
/** In a simulation, any name leads to the hosts that `sim.dns` lists. */
const PEERS = { peers: ['servers.example'] }

const startServers = (sim, servers, options) =>
  Promise.all(range(servers).map(i => sim.join('shop', { name: `s${i}`, servers, waiting() {}, ...options })))
const startClient = (sim, name, options) => sim.join('shop', { name, voter: false, receive: false, ...options })

/** The simulated time that the first call of a new client takes. */
const firstCall = (name, call) => ({
  name,
  of: 'servers',
  sizes: [3, 7],
  needsWarmUp: false,
  async measure(bed, servers) {
    const sim = await bed.simulation()
    for (const group of await startServers(sim, servers)) new TopicBus(group).respond('price', () => 30)
    await sim.run(SETTLE_MS)
    const client = await startClient(sim, 'cron')
    const startMs = sim.nowMs
    await sim.until(call(client))
    return (sim.nowMs - startMs) * 1_000
  },
})

/** The CPU time includes that of the servers and the simulator. */
async function costOfRequest(bed, count, isRelayed) {
  const sim = await bed.simulation({ peers: true })
  for (const i of range(3)) sim.dns.list(`s${i}`)
  await startServers(sim, 3, PEERS)
  const names = range(count).map(i => `c${i}`)
  if (isRelayed) for (const from of names) for (const to of names) if (from !== to) sim.cut(from, to)
  const clients = await Promise.all(names.map(name => startClient(sim, name, PEERS)))
  const [caller, worker] = clients.map(client => new TopicBus(client))
  worker.respond('price', () => 30)
  await sim.run(SETTLE_MS)
  await sim.until(caller.request('price'))
  assert.equal(clients[0].stats().relayed.includes('c1'), isRelayed)
  return (await costOf(() => sim.until(times(BURST, () => caller.request('price'), BURST)))) / BURST
}

export const SIMULATED = [
  firstCall('simulated: wait for the first lock', client => lock(client, 'nightly', () => {})),
  firstCall('simulated: wait for the first request', client => new TopicBus(client).request('price')),
  {
    name: "simulated: traffic of a client's visit",
    of: 'open maps',
    sizes: [30, 1_300],
    figure: 'bytes',
    needsWarmUp: false,
    async measure(bed, maps) {
      const sim = await bed.simulation()
      const servers = await startServers(sim, 3)
      await sim.until(Promise.all(servers.map(group => openMaps(group, maps))))
      await sim.run(SETTLE_MS)
      const { bytes } = sim.traffic
      const client = await startClient(sim, 'cron')
      await sim.until(new TopicBus(client).publish('news', 1))
      await sim.until(client.leave())
      await sim.run(500)
      return sim.traffic.bytes - bytes
    },
  },
  {
    name: 'simulated: request through a relay',
    of: 'clients',
    sizes: [2, 12],
    peer: 'direct',
    measure: async (bed, clients) => ({
      value: await costOfRequest(bed, clients, true),
      peer: await costOfRequest(bed, clients, false),
    }),
  },
]
