import { execFile } from 'node:child_process'
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { testsOf } from '../../../scripts/affected-tests.mjs'
import { FULL, SOAK } from '../../tier.js'

describe('a sample', { tags: 'slow' }, () => {
  test('slow', () => expect(FULL).toBe(true))
  test('soak', { tags: 'soak' }, () => expect(SOAK).toBe(true))
})

test.each([
  ['', []],
  ['1', ['slow passed']],
])('with FULL=%s, higher tiers neither run nor count as skipped', { tags: 'slow' }, async (FULL, expected) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'tutti-'))
  const report = join(folder.path, 'report.json')
  const flags = ['-t', '^a sample', '--reporter=json', `--outputFile=${report}`]
  const args = ['node_modules/vitest/vitest.mjs', 'run', import.meta.filename, ...flags]
  await promisify(execFile)(process.execPath, args, { env: { ...process.env, FULL, SOAK: '' } })
  const [{ assertionResults }] = JSON.parse(readFileSync(report, 'utf8')).testResults
  const samples = assertionResults.filter(({ ancestorTitles }) => ancestorTitles[0] === 'a sample')
  expect(samples.map(({ title, status }) => `${title} ${status}`)).toEqual(expected)
})

test('only tags choose the tier of a test', () => {
  const byHand = /(run|skip)If\([^)]*\b(FULL|SOAK)\b|env\.(FULL|SOAK)\b/
  const files = readdirSync('test', { recursive: true, encoding: 'utf8' }).filter(name => name.endsWith('.ts'))
  expect(files.filter(name => byHand.test(readFileSync(`test/${name}`, 'utf8')))).toEqual(['tier.ts'])
})

test.each([
  ['src/services/replica/copy.ts', 'test/services/replica/results.test.ts'],
  ['src/services/streams/removed.ts', 'test/services/streams.test.ts'],
  ['src/services/transactions/caller.ts', 'test/protocol/commit/transactions.test.ts'],
  ['src/protocol/membership/choice.ts', 'test/protocol/scenarios/decision.test.ts'],
  ['test/protocol/adversary/explore.ts', 'test/protocol/adversary/every-crash.test.ts'],
  ['campaigns/workloads/state/run.ts', 'test/sim/state-seeds.test.ts'],
  ['examples/production/server.mjs', 'test/system/examples/production.test.ts'],
  ['README.md', 'test/repo/docs/snippets.test.ts'],
])('after a change of %s, `npm run check` runs all of %s', (changed, expected) => {
  const tests = testsOf([changed])
  expect(tests).toContain(expected)
  expect(tests).not.toContain('test/node/udp-network.test.ts')
})
