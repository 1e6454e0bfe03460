import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'
import { runW8 } from '../../../build/bench/workloads/byzantine.js'

export default {
  roundSeconds: 50,
  settings: { seconds: 1.5, warmUpSeconds: PLATEAU_SECONDS },
  smoke: { seconds: 0.4, warmUpSeconds: 0.2 },
  columns: { rate: 'messages/s', percent: 'rate, % of the row above', gapMs: 'longest gap, ms' },
  method: ({ seconds, warmUpSeconds }) =>
    `Four members send messages of 1,000 B, without logs. Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s.`,
  async *round(settings) {
    const results = await runW8({ ...settings, members: 4, repetitions: 1 })
    for (const [i, { name, messagesPerSecond: rate, gapMs }] of results.entries()) {
      // The throughput table has the rate of total order.
      const hasRate = name !== 'total order' && name !== 'primary killed'
      yield [name, hasRate ? { rate, percent: (100 * rate) / results[i - 1].messagesPerSecond, gapMs } : { gapMs }]
    }
  },
}
