import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { measureRedis, measureTutti } from '../../socket.io/adapters.mjs'

const { devDependencies: versions } = createRequire(import.meta.url)('../../../package.json')

export default {
  roundSeconds: 12,
  settings: { seconds: 1.5, samples: 500 },
  smoke: { seconds: 0.2, samples: 10 },
  columns: { 'broadcasts/s': 'broadcasts/s', 'p50 ms': 'p50, ms', 'p99 ms': 'p99, ms' },
  method: ({ seconds, samples }) =>
    `Socket.IO ${versions['socket.io']}. Each run times ${samples} single broadcasts, then the full rate for ${seconds} s.`,
  async *round(settings) {
    const [, redis] = /v=(\S+)/.exec(execFileSync('redis-server', ['--version'], { encoding: 'utf8' }))
    yield ['tutti', await measureTutti(settings)]
    yield [`Redis ${redis}, adapter ${versions['@socket.io/redis-adapter']}`, await measureRedis(settings)]
  },
}
