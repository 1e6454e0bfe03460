import { ReplicatedMap } from 'tutti/map'
import { Simulation } from 'tutti/sim'

const MEMBERS = 9

/** The time of each write, in ascending order. */
async function timesOf(seed, writes) {
  const sim = new Simulation({ seed, latencyMs: [0.05, 0.2] })
  const names = Array.from({ length: MEMBERS }, (_, i) => `m${i}`)
  const groups = await Promise.all(names.map(name => sim.join('bench', { name, expect: MEMBERS, quorumMin: 1 })))
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'map'))))
  await sim.run(1_000)
  sim.impair({ loss: 0.01 })
  const times = []
  for (let i = 0; i < writes; i++) {
    const startMs = sim.nowMs
    await sim.until(maps[i % MEMBERS].set('key', 'x'.repeat(100)))
    times.push(sim.nowMs - startMs)
    await sim.run(10)
  }
  await sim.close()
  return times.sort((a, b) => a - b)
}

export default {
  isSimulated: true,
  roundSeconds: 30,
  settings: { seeds: [1, 2, 3, 4, 5], writes: 2_000 },
  smoke: { seeds: [1], writes: 100 },
  columns: { p50: 'p50, ms', p99: 'p99, ms', worst: 'worst, ms' },
  method: ({ seeds, writes }) =>
    `Each of ${seeds.length} seeds has ${writes.toLocaleString('en')} writes of 100 B. A round trip takes about 0.25 ms.`,
  async *round({ seeds, writes }) {
    for (const seed of seeds) {
      const times = await timesOf(seed, writes)
      const [p50, p99, worst] = [0.5, 0.99, 1].map(share => times[Math.ceil(share * writes) - 1])
      yield ['nine members, 1 % loss', { p50, p99, worst }]
    }
  },
}
