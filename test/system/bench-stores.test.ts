// @module-tag soak

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { has } from '../../bench/peers/packages.mjs'

const SHORT = ['--samples', '1', '--seconds', '0.1', '--warm-up-seconds', '0.1']

const run = (stores: string[], env = process.env) =>
  promisify(execFile)(process.execPath, ['bench/stores/run.mjs', ...SHORT, ...stores], { env })

for (const [store, program] of [
  ['tutti'],
  ['logged'],
  ['etcd', 'etcd'],
  ['nats', 'nats-server'],
  ['redis', 'redis-server'],
]) {
  test.runIf(program === undefined || has(program))(`the benchmark of stores measures ${store}`, async () => {
    expect((await run([store])).stdout).toMatch(/p50 [\d.]+ ms.* 300 in flight: [1-9][\d,]* writes\/s\n$/)
  })
}

test('the benchmark of stores tells how to install the servers that are missing', async () => {
  await expect(run([], { PATH: '' })).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      /^etcd is not on PATH.*conda-forge.*\nnats-server .*apt-get.*\nredis-server .*apt-get/,
    ),
  })
})
