// @module-tag slow

import type { BenchOutput } from 'tutti/bench'
import { expect, test } from 'vitest'
import { runTutti } from '../cli/pipe-process.js'

async function bench(workload: string): Promise<BenchOutput> {
  const short = ['--members', '2', '--seconds', '0.3', '--repetitions', '1', '--json']
  const { code, stdout, stderr } = await runTutti(['bench', workload, ...short])
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

test('tutti bench transactions compares each protocol with map.set', async () => {
  const results = (await bench('transactions')).transactions!
  expect(results.map(({ subject }) => subject)).toEqual(['map.set', 'group', 'two-phase', 'three-phase'])
  for (const { perSecond, ofMapSet } of results) expect(ofMapSet).toBeCloseTo(perSecond / results[0].perSecond)
})

test('tutti bench byzantine runs every case, including a member whose key two processes use', {
  tags: 'soak',
}, async () => {
  const results = (await bench('byzantine')).byzantine!
  expect(results.map(({ name }) => name)).toEqual(['total order', 'Byzantine', 'one faulty member', 'primary killed'])
})
