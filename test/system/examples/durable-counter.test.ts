// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { type Example, examples, killExamples } from './example.js'

const cwd = mkdtempSync(join(tmpdir(), 'tutti-counter-'))
const run = examples({ cwd })
afterEach(killExamples)
afterAll(() => rmSync(cwd, { recursive: true }))

const countsOf = ({ output }: Example): string => output.match(/^count: .*/gm)!.join('\n')

test('the count survives the death of all processes', async () => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const start = () => ['a', 'b', 'c'].map(name => run('durable-counter/counter.mjs', name))
  const counters = start()
  await Promise.all(counters.map(counter => counter.shows('count: 0\n')))
  for (const counter of counters) counter.type('5')
  await Promise.all(counters.map(counter => counter.shows('count: 15\n')))
  for (const counter of counters) expectShown('docs/guides/replicated-state.md', 'counting', countsOf(counter))
  await Promise.all(counters.map(counter => counter.kill()))

  const returned = start()
  await Promise.all(returned.map(counter => counter.shows(/count: \d+\n/)))
  expect(returned.map(({ output }) => /count: (\d+)/.exec(output)![1])).toEqual(['15', '15', '15'])
  expect(await Promise.all(returned.map(counter => counter.end()))).toEqual([0, 0, 0])
  for (const counter of returned) expectShown('docs/guides/replicated-state.md', 'restarted', countsOf(counter))
})
