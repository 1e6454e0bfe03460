import { createRequire } from 'node:module'
import { freePort } from '../../../build/bench/harness/ports.js'
import { measureImports } from '../../import/measure.mjs'

const { devDependencies: versions } = createRequire(import.meta.url)('../../../package.json')

export default {
  roundSeconds: 7,
  settings: { samples: 3 },
  smoke: { samples: 1 },
  columns: { cpuMs: 'CPU, ms', cpuRatio: 'CPU relative to ioredis', megabytes: 'memory, MB', modules: 'modules' },
  method: ({ samples }) =>
    `A round takes the median of ${samples} processes for each row. The files are in the page cache.`,
  async *round({ samples }) {
    const joinOptions = { interface: '127.0.0.1', port: freePort() }
    const ioredis = `ioredis ${versions.ioredis}`
    const programs = {
      tutti: { specifier: 'tutti' },
      [ioredis]: { specifier: 'ioredis' },
      [`nats ${versions.nats}`]: { specifier: 'nats' },
      'tutti, with `join` and `leave`': { specifier: 'tutti', joinOptions },
    }
    const labels = Object.keys(programs)
    const results = measureImports(Object.values(programs), samples)
    const reference = results[labels.indexOf(ioredis)]
    for (const [i, figures] of results.entries())
      yield [labels[i], { ...figures, cpuRatio: figures.cpuMs / reference.cpuMs }]
  },
}
