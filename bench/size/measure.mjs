import { ask, Cluster } from './cluster.mjs'
import { DAILY_OPERATIONS, OPERATIONS } from './operations.mjs'

export const SETTINGS = {
  kinds: ['map', 'machine', 'days'],
  sizes: [100_000, 1_000_000],
  days: 365,
  operations: Object.keys(OPERATIONS),
  samples: 5,
}

export const COLUMNS = {
  seconds: 'time, s',
  exclusions: 'exclusions',
  turnMs: 'longest turn, ms',
  workMs: 'without GC, ms',
  writeMs: 'longest write, ms',
  steadyMegabytes: 'steady heap, MB',
  heapRatio: 'peak ÷ steady',
  bufferMegabytes: 'more buffers, MB',
}

/** Yields `[label, figures]` for each operation on each state. */
export async function* measure({ kinds, sizes, days, operations, samples }) {
  const chosen = operations.map(name => [name, OPERATIONS[name]])
  for (const kind of kinds) {
    const isDaily = kind === 'days'
    for (const size of isDaily ? [days] : sizes) {
      const state = isDaily ? `${size} maps` : `${kind} of ${size.toLocaleString('en-US')}`
      const cluster = new Cluster(kind, size)
      try {
        await cluster.fill()
        for (const [name, operation] of isDaily ? Object.entries(DAILY_OPERATIONS) : chosen) {
          const steady = await ask(cluster.servers, 'liveMemory')
          const times = await run(cluster, operation)
          // Each sample is a full collection, which would distort the times.
          const memory = samples > 0 && (await run(cluster, operation, times.ms / samples))
          yield [`${state}: ${name}`, { ...timesOf(times), ...(memory && memoryOf(memory, steady)) }]
        }
      } finally {
        await cluster.stop()
      }
    }
  }
}

async function run(cluster, operation, gapMs) {
  await ask(cluster.servers, 'awaitMembers', 3)
  const act = await operation(cluster, gapMs)
  const beginMs = performance.now()
  await act()
  return { ms: performance.now() - beginMs, servers: await ask(cluster.servers, 'end') }
}

const worst = (servers, figureOf) => Math.max(0, ...servers.map(figureOf))

const timesOf = ({ ms, servers }) => ({
  seconds: ms / 1_000,
  exclusions: servers.reduce((sum, { exclusions }) => sum + exclusions, 0),
  turnMs: worst(servers, ({ turnMs }) => turnMs),
  workMs: worst(servers, ({ workMs }) => workMs),
  writeMs: worst(servers, ({ writeMs }) => writeMs),
})

const memoryOf = ({ servers }, steady) => ({
  steadyMegabytes: worst(steady, ({ heapBytes }) => heapBytes / 1e6),
  heapRatio: worst(servers, ({ heapBytes }, i) => heapBytes / steady[i].heapBytes),
  bufferMegabytes: worst(servers, ({ bufferBytes }, i) => (bufferBytes - steady[i].bufferBytes) / 1e6),
})
