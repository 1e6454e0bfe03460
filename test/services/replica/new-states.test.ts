import { describe, expect, test } from 'vitest'
import { LOGS, servers } from './shop.js'

class Seat {
  isFree = true
}

/** A change is the number of seats to add, or 'instance'. */
const HALL = {
  initial: () => ({ seats: [] }),
  apply({ seats }, change, { reply }) {
    if (change === 'instance') seats.push(new Seat())
    else for (let i = 0; i < change; i++) seats.push({ isFree: true })
    reply(seats.length)
  },
}

const refusal = (why: string, code = 'ERR_TUTTI_STATE') => ({ code, message: expect.stringContaining(why) })

describe.each([
  ['without logs', {}],
  ['with logs', LOGS],
])('%s', (_, options) => {
  test.each([
    ['state.seat is an instance of Seat', () => ({ seat: new Seat() })],
    ['has the accessor total', () => Object.defineProperty({}, 'total', { get: () => 1, enumerable: true })],
    ['state.log: a function', () => ({ log: console.log })],
  ])('a new state is refused if %s, and opens once that is mended', async (why, initial) => {
    const { start, open, reports } = servers({ ...options, servers: 1 })
    await expect(start('a', { ...HALL, initial })).rejects.toMatchObject(refusal(why))
    expect([(await open('a', HALL)).state, reports]).toEqual([{ seats: [] }, []])
  })

  test('a machine with `snapshot` and `restore` may have instances', async () => {
    const { sim, start } = servers({ ...options, servers: 1 })
    const initial = () => ({ seats: [new Seat()] })
    const hall = await start('a', { ...HALL, initial, snapshot: () => [Uint8Array.of(1)], restore: initial })
    expect(await sim.until(hall.send('instance'))).toBe(2)
  })

  test('an early change that stores an instance fails, but every copy keeps it and its result', async () => {
    const { sim, startAll, reports } = servers(options)
    const copies = await startAll(HALL)
    await sim.until(copies[0].send(1))
    const send = () => sim.until(copies[1].send('instance', { id: 'x' }))
    await expect(send()).rejects.toMatchObject(refusal('state.seats[1] is an instance of Seat', 'ERR_TUTTI_LISTENER'))
    expect(await send()).toBe(2)
    expect(copies.map(({ state }) => state.seats.length)).toEqual([2, 2, 2])
    expect(reports).toEqual(Array(3).fill(expect.stringMatching(/^ERR_TUTTI_LISTENER.*was applied.*plain data/)))
  })

  test('a member that opens an existing state checks nothing', async () => {
    const { sim, join, open, reports } = servers(options)
    await Promise.all([...'abc'].map(name => join(name)))
    const a = await open('a', HALL)
    const c = await open('c', HALL)
    await sim.until(a.send(1))
    c.close()
    const b = await open('b', { ...HALL, initial: () => ({ seats: [new Seat()] }) })
    a.close()
    expect([await sim.until(b.send('instance')), reports]).toEqual([2, []])
  })
})

test('the changes of a large state are not checked', async () => {
  const { sim, start } = servers({ servers: 1 })
  const hall = await start('a', HALL)
  await sim.until(hall.send(5_000))
  expect(await sim.until(hall.send('instance'))).toBe(5_001)
})

test('a state may keep the origin of a change', async () => {
  const { sim, start, reports } = servers({ servers: 1 })
  const journal = await start('a', { initial: () => [], apply: (list, _, origin) => void list.push(origin) })
  await sim.until(journal.send(1))
  expect(reports).toEqual([])
})

test('a replay is not refused for an instance', async () => {
  const { sim, start, cutPower, reports } = servers({ ...LOGS, servers: 1 })
  await expect(sim.until((await start('a', HALL)).send('instance'))).rejects.toThrow('Seat')
  cutPower('a')
  reports.length = 0
  expect([await sim.until((await start('a', HALL)).send(1)), reports]).toEqual([2, []])
})

test.each([65_520, 70_000])(
  'with logs, an initial state of %i bytes is refused if no message holds it',
  async length => {
    const { start } = servers({ ...LOGS, servers: 1, limits: { messageBytesMax: 65_536 } })
    const opening = start('a', { initial: () => 'x'.repeat(length), apply() {} })
    await expect(opening).rejects.toMatchObject(refusal('send the data as changes, or raise limits.messageBytesMax'))
  },
)
