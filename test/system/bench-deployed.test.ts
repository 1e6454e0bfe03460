// @module-tag soak

import { expect, test } from 'vitest'
import { whyNoNamespaces } from '../../bench/harness/namespaces/availability.js'
import { has } from '../../bench/peers/packages.mjs'
import { rowsOf } from './bench-rows.js'

const hasHosts = whyNoNamespaces() === undefined
const SHORT = [
  '--consumers',
  '1',
  '--in-flight',
  '20',
  '--paced-seconds',
  '0.2',
  '--seconds',
  '0.1',
  '--warm-up-seconds',
  '0.01',
]

for (const [system, label, isInstalled] of [
  ['tutti', 'tutti', true],
  ['jetstream', 'JetStream VERSION', has('nats-server') && has('openssl')],
] as const)
  test.runIf(hasHosts && isInstalled)(
    `the benchmark of the production deployment measures ${system}`,
    { timeout: 120_000 },
    async () => {
      const row = [label, Array(6).fill(true)]
      expect(await rowsOf('deployed', '--only', system, '--rounds', '2', ...SHORT)).toEqual([row, row])
    },
  )
