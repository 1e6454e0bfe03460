import { execFileSync } from 'node:child_process'
import { inspectLog, salvageLog } from 'tutti/log'
import { expect, test } from 'vitest'
import { runHere } from '../cli/run-here.js'
import { temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

test.each([
  [1, 'logs/eedddce', 'left/a'],
  [2, 'format-2', 'a'],
  [3, 'logs/format-3', 'killed/a'],
  [4, 'format-4', 'a'],
  [5, 'format-5', 'a'],
  [6, 'format-6', 'a'],
  [7, 'format-7', 'a'],
  [8, 'format-8', 'a'],
])('tutti log prints format %i for the fixture %s, and a salvaged copy keeps it', async (format, fixture, member) => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${ROOT}test/compat/${fixture}.tar.gz`, '-C', dir, member])
  expect((await runHere('log', `${dir}/${member}`)).stdout).toContain(`\nformat of the log: ${format}\n`)
  expect(JSON.parse((await runHere('log', `${dir}/${member}`, '--json')).stdout)).toMatchObject({ format })
  // Otherwise an older release would open the copy, and misread it.
  await salvageLog(`${dir}/${member}`, `${dir}/saved`)
  expect(await inspectLog(`${dir}/saved`)).toMatchObject({ format })
})
