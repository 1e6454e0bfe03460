// @module-tag slow

import { checkTrace } from 'tutti/sim'
import { expect, test } from 'vitest'
import { LoggedWorld } from '../setup/logged-world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** b and c lose a message with their power, and give its index to another one. Then a rejoins. */
async function restartWithOrphan(hasMap: boolean): Promise<LoggedWorld> {
  const world = new LoggedWorld()
  const [a] = await world.startThree()
  if (hasMap) await world.until((await world.openMap(a)).set('key', 1))
  await world.confirm(a, 'kept')
  world.stall('write', 'b', 'c')
  await world.until(a.group.send('orphan', { durable: false }))
  world.partition(['a'])
  world.cutPower('b', 'c')
  const [b] = await world.restart('b', 'c')
  await world.confirm(b, 'next')
  world.heal()
  await world.run(5_000)
  expect(a.texts).toEqual(['kept', 'next'])
  return world
}

test.each([false, true])('replays and orphans are not violations (with a map: %s)', async hasMap => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  expect((await restartWithOrphan(hasMap)).check()).toEqual([])
})

test('messages of its first view that a member restores from a checkpoint are not missing', async () => {
  const world = new LoggedWorld()
  const [a, b, c] = await world.startThree()
  const checkpoint = () => world.until(Promise.all([a, b].map(({ group }) => group.checkpoint())))
  const untilViewOf = (size: number) => world.runUntil(() => a.group.view.members.length === size)
  world.partition(['c'])
  await untilViewOf(2)
  await world.fill(a, 50)
  await checkpoint()
  // The second one trims the logs.
  await world.confirm(a, 'saved')
  await checkpoint()
  world.heal()
  await untilViewOf(3)
  // c's request for the log is late, so it gets a checkpoint that was made in its first view.
  for (const to of 'ab') world.cut('c', to, { unicastOnly: true })
  await world.confirm(a, 'early')
  await checkpoint()
  world.heal()
  await world.run(1_000)
  await world.confirm(a, 'late')
  await world.run(100)
  expect(c.texts.slice(-2)).toEqual(['early', 'late'])
  const delivered = world.trace.flatMap(line => (line.process === 'c#1' && 'index' in line ? line.data : []))
  expect(delivered).toEqual(['late'])
  expect(world.check()).toEqual([])
})

test('a wrong index after a restart is a violation', async () => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const { trace } = await restartWithOrphan(false)
  const broken = trace.map(line =>
    'index' in line && line.process === 'c#2' && !line.replay ? { ...line, index: 9 } : line,
  )
  expect(checkTrace(broken).map(({ checker }) => checker)).toContain('total-order')
})

test('the trace says how far the checkpoint of a witness reaches', async () => {
  const world = new LoggedWorld()
  const members = await world.startThree()
  for (let i = 0; i < 2; i++) {
    await world.fill(members[0], 50)
    await world.until(Promise.all(members.map(({ group }) => group.checkpoint())))
  }
  const witness = await world.spawn('w', { witness: true, state: undefined })
  await world.run(200)
  expect(witness.texts).toEqual([])
  expect(world.trace).toContainEqual(expect.objectContaining({ process: 'w#1', event: 'recovered', upTo: 100 }))
})
