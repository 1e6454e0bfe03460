import { cpus } from 'node:os'
import { expect, test } from 'vitest'
import { runTutti } from '../cli/pipe-process.js'
import { expectShown } from '../repo/docs/outputs.js'

test('tutti bench quick shows its progress, its figures, the machine, and how to run all', {
  tags: 'slow',
  timeout: 180_000,
}, async () => {
  const { code, stdout, stderr } = await runTutti(['bench', 'quick'])
  expect([code, stderr]).toEqual([0, expect.stringContaining('5/5  failover')])
  const rows = stdout.match(/^\w+ order .*/gm)!.map(row =>
    row
      .replaceAll(',', '')
      .match(/[\d.]+/g)!
      .map(Number),
  )
  expect(rows).toHaveLength(3)
  for (const [median, min, max, megabytes] of rows) {
    expect([0 < min, min <= median, median <= max]).toEqual([true, true, true])
    expect(Math.abs(megabytes - median / 1_000)).toBeLessThan(1)
  }
  expect(stdout).toContain(`Node.js ${process.versions.node} on ${cpus().length} × ${cpus()[0].model.trim()}`)
  expect(stdout).toContain('tutti bench all')
  expectShown('docs/guides/measuring.md', 'quick', stdout)
})
