import { lock } from 'tutti/lock'
import { beforeEach, describe, expect, test } from 'vitest'
import { SeatMajority } from '../../../src/protocol/view/majority/seat-majority.js'
import { isSeatMajority } from '../../../src/wire/seats.js'
import { namesIn } from '../../setup/logged-world.js'
import { GUEST, MajorityWorld } from './world.js'

let world: MajorityWorld
beforeEach(() => {
  world = new MajorityWorld()
})

describe('a message waits for a majority of the seats (M1)', () => {
  test.each([
    ['one of three', 'abc', 'bc'],
    ['two of four', 'abcd', 'cd'],
    ['two of five', 'abcde', 'cde'],
  ])('so %s and a guest are not enough', { tags: 'slow' }, async (_, names, deaf) => {
    const [a] = await world.found([...names])
    const guest = await world.spawn('guest', GUEST)
    await world.run(200)
    world.drop(({ isData, to }) => isData && deaf.includes(to))
    void guest.group.send('x')
    await world.run(100)
    expect([a.texts, guest.texts]).toEqual([[], []])
    world.drop(({ isData, to }) => isData && deaf.slice(1).includes(to))
    await world.run(300)
    expect([a.texts, guest.texts]).toEqual([['x'], ['x']])
  })

  test('to hold its order run too', async () => {
    const [a, b] = await world.found()
    world.drop(({ isData, from }) => isData && from === 'a')
    void b.group.send('x')
    await world.run(100)
    expect(a.texts).toEqual([])
  })

  test('to hold it, even if all have its order run', { tags: 'slow' }, async () => {
    const [a, b] = await world.found([...'abcde'])
    world.drop(({ isData, from, to, control }) => (isData && from === 'b' && to !== 'a') || !!control?.nack)
    void b.group.send('x')
    await world.run(100)
    expect([a.texts, b.texts]).toEqual([[], []])
  })

  test('of both kinds during a change, absent ones included', () => {
    const seatsOf = (ids: string) => [...ids].map(id => ({ id, name: id }))
    const members = [...'abcdg'].map(seat => ({ seat }))
    const view = { members, seats: seatsOf('bcdx'), formerSeats: seatsOf('abx') }
    const majority = new SeatMajority(view as never)
    for (let set = 0; set < 32; set++) {
      const has = (rank: number) => (set >> rank) % 2 === 1
      expect(majority.passes(has)).toBe(
        isSeatMajority(
          view,
          members.filter((_, rank) => has(rank)),
        ),
      )
    }
  })

  test('and asks again if their acknowledgements are lost', async () => {
    const [a] = await world.found()
    world.pause('c', 400)
    const untilMs = world.nowMs + 10
    world.drop(({ control }) => !!control?.ack && world.nowMs < untilMs)
    expect(await world.longestWrite(a, 1)).toBeLessThan(40)
  })
})

test.each(['stays', 'leaves'])('a message survives the sequencer if its only other holder %s (M2)', async fate => {
  const [, b, c] = await world.found()
  let isFilling = false
  world.drop(({ isData, to, control }) => {
    isFilling ||= !!control?.fill
    return isData && to === 'b' && !isFilling
  })
  await world.confirm(c, 'x')
  expect(b.texts).toEqual([])
  world.crash('a')
  if (fate === 'leaves') void c.group.leave()
  await world.runUntil(() => !namesIn(b).includes('a'))
  expect(b.texts).toEqual(['x'])
})

test('a member that has promised answers no request for an acknowledgement (M3)', async () => {
  const [, , c] = await world.found()
  const senders = { promise: new Set(), ack: new Set() }
  world.drop(({ from, to, control }) => {
    senders[control?.body as 'ack']?.add(from)
    return to === 'c' && !!control?.prepare
  })
  const joined = world.spawn('guest', GUEST)
  await world.runUntil(() => senders.promise.has('b'))
  void c.group.send('x')
  await world.run(100)
  expect([...senders.ack]).toEqual(['c'])
  world.drop(() => false)
  await joined
})

test('a laggard reads stale values, but not after `sync` or under a lock (M5)', async () => {
  const [a, , c] = await world.found()
  const [near, far] = [await world.openMap(a), await world.openMap(c)]
  for (const { group } of [a, c]) await world.until(lock(group, 'stock', () => {}))
  world.distance('c', 100)
  await world.until(near.set('k', 1))
  expect(far.get('k')).toBeUndefined()
  expect(await world.until(far.sync().then(() => far.get('k')))).toBe(1)
  await world.until(lock(a.group, 'stock', () => near.set('k', 2)))
  expect(far.get('k')).toBe(1)
  expect(await world.until(lock(c.group, 'stock', () => far.get('k')))).toBe(2)
})
