import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { whyNoNamespaces } from '../../bench/harness/namespaces/availability.js'
import { has } from '../../bench/peers/packages.mjs'

const isPossible = whyNoNamespaces() === undefined
const run = async (...args: string[]) =>
  (await promisify(execFile)(process.execPath, ['bench/outages/run.mjs', '--down-seconds', '2', ...args])).stdout

for (const system of ['tutti', 'etcd']) {
  test.runIf(isPossible && (system === 'tutti' || has(system)))(
    `the benchmark of outages measures ${system}`,
    { tags: 'soak' },
    async () => {
      expect(await run('two', '--only', system)).toMatch(
        /writes after \d+ ms, 0 of [1-9]\d* confirmed writes lost, no operator\n$/,
      )
    },
  )
}

test.runIf(isPossible)(
  'the benchmark of outages reports a store that has not recovered in time',
  { tags: 'soak' },
  async () => {
    expect(await run('two', '--only', 'tutti', '--patience-seconds', '0.001')).toMatch(
      /no write within .* needs an operator\n$/,
    )
  },
)

test.runIf(isPossible)('the servers of the benchmark outlast a reboot of the switch', { tags: 'soak' }, async () => {
  expect(await run('switch', '--only', 'tutti')).toMatch(/, 0 of \d+ confirmed writes lost, no operator\n$/)
})

test('the benchmark of outages joins with the options of the production example', () => {
  const optionsIn = (file: string) =>
    /await join\(.*?^\}\)/ms.exec(readFileSync(file, 'utf8'))![0].replace(/ \/\/.*/g, '')
  expect(optionsIn('bench/outages/server.mjs')).toBe(optionsIn('examples/production/server.mjs'))
})
