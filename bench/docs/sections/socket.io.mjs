import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { compareAdapters, SETTINGS } from '../../socket.io/adapters.mjs'

const { devDependencies: versions } = createRequire(import.meta.url)('../../../package.json')

export default {
  rounds: 2,
  roundSeconds: 40,
  settings: SETTINGS,
  smoke: { coldSamples: 8, warmUpSamples: 3, warmUpSeconds: 0.01, samples: 8, seconds: 0.04 },
  columns: {
    perSecond: 'broadcasts/s',
    cpuMicros: 'CPU µs',
    coldP50Ms: 'cold p50, ms',
    p50Ms: 'warm p50, ms',
    p99Ms: 'warm p99, ms',
  },
  method: ({ coldSamples, warmUpSamples, warmUpSeconds, samples, seconds }) =>
    `Socket.IO ${versions['socket.io']}. Each run times the first ${coldSamples} single broadcasts, warms up with
    ${warmUpSeconds} s at the full rate and ${warmUpSamples.toLocaleString('en-US')} single broadcasts, then times
    ${seconds} s at the full rate and ${samples} single broadcasts.`,
  async *round(settings) {
    const [, version] = /v=(\S+)/.exec(execFileSync('redis-server', ['--version'], { encoding: 'utf8' }))
    const { tutti, fifo, redis } = await compareAdapters(settings)
    yield ['tutti', tutti]
    yield ["tutti, `order: 'fifo'`", fifo]
    yield [`Redis ${version}, adapter ${versions['@socket.io/redis-adapter']}`, redis]
  },
}
