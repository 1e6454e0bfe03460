import { etcdCluster, measure, tuttiCluster } from '../../idle/measure.mjs'
import { has } from '../../peers/packages.mjs'
import { labelOf, STORES } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 33,
  roundSeconds: 10,
  // A new process still compiles code and collects the garbage of its start, which is no cost of being idle.
  settings: { warmUpSeconds: 30, seconds: 10 },
  smoke: { warmUpSeconds: 0.5, seconds: 0.5 },
  columns: { cpuPercent: 'CPU, % of a core', wakeUps: 'wake-ups/s' },
  method: ({ warmUpSeconds, seconds }) =>
    `All groups run at the same time, and after a warm-up of ${warmUpSeconds} s each round lasts ${seconds} s.
    Each figure is the mean of three processes, with all their threads.`,
  async *warmRounds(settings) {
    const rows = [
      ['default options', tuttiCluster(false)],
      ['with a log, `servers: 3` and an open map', tuttiCluster(true)],
      ...(has(STORES.etcd.program) ? [[labelOf(STORES.etcd), etcdCluster]] : []),
    ]
    const clusters = rows.map(([, cluster]) => cluster)
    for await (const figures of measure(clusters, settings)) yield rows.map(([label], i) => [label, figures[i]])
  },
}
