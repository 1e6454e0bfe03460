// @module-tag slow

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { rowLines } from '../../../bench/features/table.mjs'

const cellsOf = (line: string): string[] => line.trim().split(/ {2,}/)

test('the benchmark of features compares each size with the smallest one, the peer and the baseline', () => {
  const lines = rowLines({ name: 'set', of: 'keys', peer: 'Redis' }, [
    { size: 10, ours: { value: 500, peer: 250 }, theirs: { value: 1_000 } },
    { size: 1_000, ours: { value: 1_500 }, theirs: {} },
  ])
  expect(lines.map(cellsOf)).toEqual([
    ['set', '10 keys', '500 µs', '2× Redis', '1 ms', '0.5×'],
    ['1,000 keys', '1.5 ms', '3×', 'failed'],
  ])
})

test.runIf(process.platform === 'linux')('the benchmark of features measures members and commands', async () => {
  const args = ['bench/features/run.mjs', '--smoke', 'map: get', 'command: --version']
  const { stdout } = await promisify(execFile)(process.execPath, args)
  expect(stdout).toMatch(/^map: get +300 keys +[\d.]+ µs\ncommand: --version +[\d.]+ ms +[\d.]+× empty Node\.js\n$/m)
})
