import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'
import { transactionRounds } from '../../../build/bench/workloads/transactions.js'

export default {
  setUpSeconds: 42,
  roundSeconds: 6,
  settings: { seconds: 1, warmUpSeconds: PLATEAU_SECONDS },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { perSecond: 'calls/s', percent: '% of `map.set`', cpuMicros: 'CPU µs', latencyMs: 'one at a time, ms' },
  method: ({ seconds, warmUpSeconds }) =>
    `Three processes without logs. One keeps 100 calls in flight for ${seconds} s,
    after a warm-up of ${warmUpSeconds} s.`,
  async *warmRounds(settings) {
    // The table of map writes has the absolute figures of `map.set`.
    for await (const [mapSet, ...protocols] of transactionRounds(settings))
      yield protocols.map(run => [`\`${run.subject}\``, { ...run, percent: (100 * run.perSecond) / mapSet.perSecond }])
  },
}
