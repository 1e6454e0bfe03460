import { runW3 } from 'tutti/bench'

export default {
  roundSeconds: 32,
  settings: { samples: 2_500, seconds: 1, warmUpSeconds: 2 },
  smoke: { samples: 10, seconds: 0.2, warmUpSeconds: 0.1 },
  columns: { p50Ms: 'p50, ms', p99Ms: 'p99, ms', deliveredPerSecond: 'load, messages/s' },
  method: ({ samples }) =>
    `Each round takes new processes through the loads, from the lowest to the highest. Each row times up to
    ${samples.toLocaleString('en-US')} messages after a warm-up of twice as many.`,
  async *round(settings) {
    const { echo, points } = await runW3({ ...settings, repetitions: 1 })
    yield ['bare UDP round trip', echo]
    for (const { load, deliveredPerSecond, ...latency } of points)
      yield load === 0 ? ['no load', latency] : [`${load * 100} % load`, { ...latency, deliveredPerSecond }]
  },
}
