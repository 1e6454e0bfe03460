// @module-tag slow

import { expect, test } from 'vitest'
import { whyNoShapedLinks } from '../../bench/harness/namespaces/availability.js'
import { has } from '../../bench/peers/packages.mjs'
import { rowsOf } from './bench-rows.js'

const hasLinks = whyNoShapedLinks() === undefined

for (const [system, label, liveLabels] of [
  ['tutti', 'tutti', ['tutti']],
  ['jetstream', 'JetStream VERSION', ['JetStream VERSION', 'JetStream VERSION, consumers placed by hand']],
] as const) {
  const isInstalled = system === 'tutti' || has('nats-server')

  test.runIf(isInstalled && process.platform === 'linux')(
    `the benchmark of history measures catching up with ${system}`,
    { timeout: 120_000 },
    async () => {
      // The second round reads after the restart of a server.
      const small = ['--rounds', '2', '--log-megabytes', '1', '--message-bytes', '500']
      const row = [`${label}, 1 MB`, Array(7).fill(true)]
      expect(await rowsOf('history', 'past', '--only', system, ...small)).toEqual([row, row])
    },
  )

  test.runIf(isInstalled && hasLinks)(
    `the benchmark of history measures live consumers of ${system}`,
    { timeout: 120_000 },
    async () => {
      const short = ['--rounds', '1', '--consumers', '2', '--seconds', '0.1', '--warm-up-seconds', '0.01']
      expect(await rowsOf('history', 'live', '--only', system, ...short)).toEqual(
        liveLabels.map(each => [each, [true, true]]),
      )
    },
  )
}
