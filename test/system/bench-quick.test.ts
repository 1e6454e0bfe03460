import { expect, test } from 'vitest'
import { runTutti } from '../cli/pipe-process.js'
import { expectShown } from '../repo/docs/outputs.js'

test('tutti bench quick shows its progress, six figures, and how to run all', { tags: 'slow' }, async () => {
  const { code, stdout, stderr } = await runTutti(['bench', 'quick'])
  expect([code, stderr]).toEqual([0, expect.stringContaining('5/5  failover')])
  expect(stdout.match(/ [\d,.]*[1-9][\d,.]*$/gm)).toHaveLength(6)
  expect(stdout).toContain('tutti bench all')
  expectShown('docs/guides/measuring.md', 'quick', stdout)
})
