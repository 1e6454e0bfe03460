// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { killAll, ownGroup, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

/** Twice the limit, so that the pipe stops reading long before the last one. */
const WRITES = 20_000

test('tutti reform frees a pipe that has stopped reading behind waiting writes', { timeout: 180_000 }, async () => {
  const network = ownGroup()
  const members = ['a', 'b', 'c'].map(name => new PipeProcess(name, [...network, '--map', 'orders']))
  await Promise.all(members.map(member => member.first('map')))
  const [a, ...others] = members
  await a.until(() => a.of('view').at(-1).members.length === 3)
  for (const member of others) member.kill('SIGSTOP')
  const exitCodeOfState = async () => (await runTutti(['state', ...network])).code
  await expect.poll(exitCodeOfState, { message: 'the quorum is lost' }).toBe(1)
  for (let i = 0; i < WRITES; i++) a.command({ op: 'set', key: `order ${i}`, value: i, id: String(i) })
  a.command({ op: 'reform' })

  // A busy pipe can miss a survey. Had it read its own `reform`, the command would refuse every time.
  await expect.poll(() => runTutti(['reform', ...network, '--yes'])).toMatchObject({ code: 0, stderr: '' })
  await a.until(() => a.of('result').length === WRITES)
})
