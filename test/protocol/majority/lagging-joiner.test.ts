import { expect, test } from 'vitest'
import { SMALL_WINDOW } from '../../setup/world.js'
import { MajorityWorld } from './world.js'

test('a joiner misses no message if it lags behind the checkpoint that it receives (R21)', async () => {
  const world = new MajorityWorld()
  const [a] = await world.found()
  const d = await world.spawn('d')
  const connect = world.partition(['d'])
  await world.runUntil(() => a.group.view.members.length === 3)
  for (const text of ['trimmed', 'trimmed too']) {
    await world.confirm(a, text)
    await world.until(a.group.checkpoint())
  }
  // d joins again, but its request for the log is lost, and so are the next messages.
  world.drop(({ from, isData, control }) => from === 'd' && !isData && control === null)
  connect()
  await world.runUntil(() => a.group.view.members.length === 4)
  await world.run(20)
  world.drop(({ from, to, isData, control }) => (isData ? to === 'd' : from === 'd' && control === null))
  const sendBoth = async () => {
    await a.group.send('in the checkpoint')
    await Promise.all([a.group.checkpoint(), a.group.send('after it')])
  }
  await world.until(sendBoth())
  world.drop(({ to, isData }) => isData && to === 'd')
  await world.run(300)
  world.drop(() => false)
  await world.run(2_000)
  expect(d.texts).toEqual(['trimmed', 'trimmed too', 'in the checkpoint', 'after it'])
})

test('a joiner whose disk is too slow is excluded like any laggard (M4)', { tags: 'slow' }, async () => {
  const world = new MajorityWorld()
  const [a] = await world.found(undefined, { limits: SMALL_WINDOW })
  world.spawn('d').catch(() => {})
  await world.runUntil(() => a.group.view.members.length === 4)
  world.disk('d', 'log').delayMs = 4_000
  expect(await world.longestWrite(a, 1_500, 3_000)).toBeLessThan(1_500)
})

test('a joiner whose transfer stands still stays, stops no write, and catches up afterwards (M4)', {
  tags: 'slow',
}, async () => {
  const world = new MajorityWorld()
  const [a] = await world.found(undefined, { limits: SMALL_WINDOW })
  world.drop(({ from, isData, control }) => from === 'd' && !isData && control === null)
  const joining = world.spawn('d', { limits: { heldBytesMax: 10_000 } })
  expect(await world.longestWrite(a, 2_000, 5_000)).toBeLessThan(400)
  world.drop(() => false)
  const d = await joining
  await world.run(500)
  expect([d.texts, d.group.stats().exclusions]).toEqual([a.texts, 0])
})

test('a joiner that may hold no messages catches up with a steady feed', { tags: 'slow' }, async () => {
  const world = new MajorityWorld()
  const [a] = await world.found()
  world.distance('d', 20)
  let hasJoined = false
  void world.spawn('d', { limits: { heldBytesMax: 0 } }).then(() => {
    hasJoined = true
  })
  for (let i = 0; i < 100; i++) await Promise.all([a.group.send('x'), world.run(15)])
  expect(hasJoined).toBe(true)
})
