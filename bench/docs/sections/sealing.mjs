import { runW9 } from '../../../dist/bench/workloads/sealing.js'

export default {
  roundSeconds: 10,
  settings: { seconds: 0.7, warmUpSeconds: 0.8 },
  smoke: { seconds: 0.4, warmUpSeconds: 0.2 },
  columns: { rate: 'messages/s', cpuMicros: 'CPU µs per delivery', cpuRatio: 'CPU relative to open' },
  method: ({ seconds }) => `Two members send messages of 1,000 B in FIFO order; each run lasts ${seconds} s.`,
  async *round(settings) {
    const results = await runW9({ ...settings, members: 2, bytes: 1000, repetitions: 1 })
    for (const { name, messagesPerSecond: rate, cpuMicrosPerMessage: cpuMicros, cpuRatio } of results)
      yield [name, { rate, cpuMicros, cpuRatio }]
  },
}
