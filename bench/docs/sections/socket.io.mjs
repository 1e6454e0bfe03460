import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { compareAdapters, SETTINGS } from '../../socket.io/adapters.mjs'

const { devDependencies: versions } = createRequire(import.meta.url)('../../../package.json')

export default {
  setUpSeconds: 45,
  roundSeconds: 15,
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
    `Socket.IO ${versions['socket.io']}. *Cold* times the first ${coldSamples} single broadcasts of extra processes that
    each round starts. For the other columns, a round times ${seconds} s at the full rate and
    ${samples} single broadcasts, after one warm-up of ${warmUpSeconds} s at the full rate and
    ${warmUpSamples.toLocaleString('en-US')} single broadcasts.`,
  async *warmRounds(settings) {
    const [, version] = /v=(\S+)/.exec(execFileSync('redis-server', ['--version'], { encoding: 'utf8' }))
    for await (const { tutti, fifo, redis } of compareAdapters(settings))
      yield [
        ['tutti', tutti],
        ["tutti, `order: 'fifo'`", fifo],
        [`Redis ${version}, adapter ${versions['@socket.io/redis-adapter']}`, redis],
      ]
  },
}
