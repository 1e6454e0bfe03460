import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { measureCold, SETTINGS } from '../../stores/measure.mjs'
import { labelOf, requireServers, STORES } from '../../stores/stores.mjs'

export default {
  roundSeconds: 14,
  settings: { ...SETTINGS, seconds: 4, perSecond: 20 },
  smoke: { seconds: 0.3 },
  columns: { cpuMs: 'CPU of all processes per write, ms', p50Ms: 'p50, ms' },
  method: ({ seconds, perSecond }) =>
    `New processes take ${perSecond} durable writes a second for ${seconds} s, without a warm-up.`,
  async *round(settings) {
    const stores = [STORES.logged, STORES.etcd]
    requireServers(stores)
    yield* await measureShuffled(stores, async store => [labelOf(store), await measureCold(store, settings)])
  },
}
