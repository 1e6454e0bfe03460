import { randomUUID } from 'node:crypto'
import { describe, expect, test, vi } from 'vitest'
import { ServiceChannel } from '../../../src/runtime/service-channel.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { JOURNAL, LOGS, servers } from './shop.js'

/** The change 'draw' adds a random id. A number adds that many items. */
const IDS = {
  initial: () => [],
  apply(ids, change) {
    if (change === 'draw') ids.push(randomUUID())
    else for (let i = 0; i < change; i++) ids.push(i)
  },
}

const differAfter = (changes: number) =>
  expect.stringMatching(`^ERR_TUTTI_LISTENER replicated state shop: after change ${changes}, .* differ.*random values`)

async function sendAll(sim, replica, changes, options = {}) {
  await sim.until(Promise.all(changes.map(change => replica.send(change, options))))
  await sim.run(2_000)
}

const errorsIn = (reports: string[]) => reports.filter(report => report.startsWith('ERR_'))

describe.each([
  ['without `servers`', { servers: undefined, quorumMin: 2 }],
  ['without logs', {}],
  ['with logs', LOGS],
  ['where a majority confirms', { ...LOGS, confirm: 'majority' }],
])('%s', (_, options) => {
  test.each([
    [['draw', 'draw'], 1],
    [[1, 1, 1, 1, 'draw', 1, 1, 1], 8],
  ])('each member reports once that %j has made the copies differ', async (changes, count) => {
    const { sim, startAll, reports } = servers(options)
    await sendAll(sim, (await startAll(IDS))[1], changes)
    expect(reports).toEqual(Array(3).fill(differAfter(count)))
  })

  test('a deterministic machine passes with Maps, Sets, ids and origins', async () => {
    const { sim, startAll, reports } = servers(options)
    const copies = await startAll(JOURNAL)
    const change = i => [new Map([[`k${i}`, new Set([i, 0])]]), new Date(i), { [i]: undefined }]
    await sim.until(Promise.all(Array.from({ length: 70 }, (_, i) => copies[i % 3].send(change(i), { id: i % 60 }))))
    await sim.run(2_000)
    expect(reports).toEqual([])
  })

  test('a state that is dropped and created again is not compared with its former self', async () => {
    const { sim, startAll, open, groups, reports } = servers(options)
    const copies = await startAll(IDS)
    await sim.until(copies[0].send(1))
    for (const copy of copies) copy.close()
    await sim.run(20)
    if ('log' in options) await sim.until(groups.a.dropState('shop'))
    const again = await Promise.all([...'abc'].map(name => open(name, IDS)))
    await sendAll(sim, again[0], [2])
    expect([again[2].state, reports]).toEqual([[0, 1], []])
  })

  test('members that open an existing state compare nothing', async () => {
    const { sim, startAll, start, groups, reports } = servers(options)
    const copies = await startAll(IDS)
    await sendAll(sim, copies[0], [1])
    for (const name of 'bc') await sim.until(groups[name].leave()).then(() => start(name, IDS))
    await sendAll(sim, copies[0], Array(8).fill('draw'))
    expect(reports).toEqual([])
  })
})

test('a replay of the log compares nothing', async () => {
  const { sim, startAll, cutPower, reports } = servers(LOGS)
  await sendAll(sim, (await startAll(IDS))[0], [1, 1])
  cutPower()
  const changed = { ...IDS, apply: ids => IDS.apply(ids, 'draw') }
  await sendAll(sim, (await startAll(changed))[0], [1, 1])
  expect(reports).toEqual([])
})

test('unsafe changes are compared too', async () => {
  const { sim, startAll, reports } = servers()
  await sendAll(sim, (await startAll(IDS))[0], ['draw'], { safe: false })
  expect(reports).toEqual(Array(3).fill(differAfter(1)))
})

test('a copy that is closed at once is still compared', async () => {
  const { sim, startAll, reports } = servers()
  const copies = await startAll(IDS)
  for (const copy of copies) copy.on('change', () => queueMicrotask(() => copy.close()))
  copies[0].send('draw', { safe: false })
  await sim.run(2_000)
  expect(reports).toEqual(Array(3).fill(differAfter(1)))
})

test('a member that leaves at once sends its digest first', async () => {
  const { sim, start, groups, reports } = servers({ servers: 1 })
  await start('a', IDS)
  await sim.until((await start('b', IDS, { voter: false })).send('draw'))
  await sim.until(groups.b.leave())
  expect(reports).toEqual([differAfter(1)])
})

test('a witness and a member without the state report nothing', async () => {
  const { sim, start, join, reports } = servers()
  const others = [join('c', { witness: true }), join('d', { voter: false })]
  const [a] = await Promise.all([start('a', IDS), start('b', IDS), ...others])
  await sendAll(sim, a, ['draw'])
  expect(reports).toEqual(Array(2).fill(differAfter(1)))
})

test.each([
  ['has its own snapshot', { ...IDS, snapshot: () => [Uint8Array.of(1)], restore: () => [] }, ['draw']],
  ['has grown large', IDS, [10_000, 'draw']],
])('a state that %s is not compared', async (_, machine, changes) => {
  const { sim, startAll, reports } = servers()
  await sendAll(sim, (await startAll(machine))[0], changes)
  expect(reports).toEqual([])
})

test('a listener that modifies the state after the change comes too late to count for it', async () => {
  const { sim, startAll, reports } = servers()
  const [a] = await startAll(IDS)
  a.on('change', () => a.state.reverse())
  await sendAll(sim, a, [2])
  expect(reports).toEqual([])
})

test.each([0, 1, 2])('unsafe changes around a partition cause no false alarm (%i)', { tags: 'slow' }, async cut => {
  allowWarnings(...FAULT_WARNINGS)
  const { sim, startAll, groups, reports } = servers()
  const copies = await startAll(JOURNAL)
  for (let i = 0; i < 18; i++) {
    if (i === 2) sim.partition(['abc'[cut]])
    copies[i % 3].send(i, { safe: false })
    await sim.run(0.1)
  }
  await sim.runUntil(() => groups['abc'[(cut + 1) % 3]].view.members.length === 2)
  sim.heal()
  await sim.run(10_000)
  await sendAll(sim, copies[cut], Array(20).fill(0))
  expect([errorsIn(reports), new Set(copies.map(({ state }) => state.length)).size]).toEqual([[], 1])
})

test.each([
  ['abc', 1],
  ['a', 0],
])('the digests of 20 states that are open at %s take %i messages', async (names, count) => {
  const { sim, join, groups } = servers({ servers: 1, voter: false })
  await Promise.all([...'abc'].map(name => join(name, { voter: name === 'a' })))
  const openAll = i => Promise.all([...names].map(name => groups[name].replicate(`game ${i}`, IDS)))
  const games = await sim.until(Promise.all(Array.from({ length: 20 }, (_, i) => openAll(i))))
  using multicasts = vi.spyOn(ServiceChannel.prototype, 'multicastFifo')
  await sim.until(Promise.all(games.flatMap(copies => [1, 1, 1, 1].map(change => copies.at(-1).send(change)))))
  await sim.run(2_000)
  expect(multicasts).toHaveBeenCalledTimes(count)
})
