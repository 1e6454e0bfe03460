// Logs whose releases worked by other rules. README.md says what each archive holds.

import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test, vi } from 'vitest'
import { logFilesOf, replaceFile } from '../../campaigns/damage.js'
import { ReplicaLog } from '../../src/services/replica/log/replica-log.js'
import { BOOK, PARTS } from '../services/replica/shop.js'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'
import { installArchive } from './archives.js'
import { expectQueues, storeAt } from './queued-messages.js'

/** The timeout of the recorded members. */
const TIMEOUT_MS = 5_000

/** A world in which the disks have the logs of an archive. */
function worldOf(archive: string, options: JoinOptions) {
  const world = new World({}, { log: { dir: 'log' }, failureTimeoutMs: TIMEOUT_MS, ...options })
  installArchive(world, archive)
  const start = (names: string) => world.until(Promise.all([...names].map(name => world.spawn(name))))
  return { world, start }
}

test('a checkpoint of 0.2 that has skipped an increment is not trusted', async () => {
  const { world, start } = worldOf('skipped-increment', { quorumMin: 1 })
  const [, b] = await start('ab')
  await world.until(b.checkpoint())
  expect((await world.until(ReplicatedMap.open(b, 'data'))).get('k')).toBe(1)
})

test('a server takes the copy of a holder, which may descend from a lossy snapshot of 0.3', async () => {
  const { world, start } = worldOf('lossy-snapshot', { servers: 2 })
  const [a, b] = await start('ab')
  const held = await world.until(a.replicate('book', BOOK))
  await world.run(100)
  const copy = await world.until(b.replicate('book', BOOK))
  await world.until(copy.send(7))
  await world.run(100)
  expect(held.state).toEqual({ asks: [{ left: 3 }], byId: new Map([['first', { left: 10 }]]) })
  expect(copy.state).toEqual(held.state)
})

test('a restart does not wait for a server of 0.3, to which nobody has pledged', async () => {
  const { world, start } = worldOf('no-pledges', { servers: 3 })
  await start('bc')
  expect(world.nowMs).toBeLessThan(TIMEOUT_MS / 2)
  await world.run(500)
  expect(world.logs.c).toEqual(['a: before', 'a: after'])
})

test('a server does not continue from a checkpoint of 0.4, whose parts may be split', async () => {
  const { world, start } = worldOf('split-parts', { servers: 3 })
  const [a, b] = await start('abc')
  for (const group of [a, b]) {
    const { state } = await world.until(group.replicate('parts', PARTS))
    expect(state.map(({ length }) => length)).toEqual([60_000])
    await world.run(100)
  }
})

test.each([
  ['the holder if its log has views of 0.3', 'lossy-snapshot', 'ab', 'b', 'rejected'],
  ['the holder if its checkpoint is of 0.4', 'split-parts', 'abc', 'b', 'rejected'],
  ['its log if that has only views of 0.4', 'split-parts', 'abc', 'c', 'fulfilled'],
])('a server gets a map from %s', async (_, archive, names, name, replay) => {
  const fromLog = vi.spyOn(ReplicaLog.prototype, 'loadBesideHolder')
  onTestFinished(() => fromLog.mockRestore())
  const { world, start } = worldOf(archive, { servers: names.length })
  const [a] = await start(names)
  await world.until(ReplicatedMap.open(a, 'data').then(map => map.set('k', 1)))
  fromLog.mockClear()
  expect((await world.until(ReplicatedMap.open(world.groups[name], 'data'))).get('k')).toBe(1)
  expect(fromLog.mock.settledResults.map(({ type }) => type)).toEqual([replay])
})

test('a damaged log of 0.4 is not replaced, because the other servers may lack its changes', async () => {
  allowWarnings('TUTTI_LOG_DAMAGED')
  const { world } = worldOf('split-parts', { servers: 3 })
  const failure = world.spawn('a').catch(error => error)
  await world.run(500)
  const disk = world.disk('a', 'log')
  replaceFile(disk, logFilesOf(disk).at(-1)!, undefined)
  expect(await world.until(failure, 20_000)).toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
})

test('a change for which `apply` threw in 0.4 keeps its reply, and a new one does not', async () => {
  allowWarnings('TUTTI_BAD_CHANGE')
  const { world, start } = worldOf('failed-result', { servers: 1 })
  const [a] = await start('a')
  a.on('error', () => {})
  const failing = await world.until(
    a.replicate('failing', {
      initial: () => ({ calls: 0 }),
      apply(state, _, { reply }) {
        reply(++state.calls)
        throw new Error('too late')
      },
    }),
  )
  const send = (id: string) => world.until(failing.send(0, { id }).catch(({ code }) => code))
  expect([await send('old'), await send('new'), await send('new')]).toEqual([1, ...Array(2).fill('ERR_TUTTI_LISTENER')])
  expect(failing.state).toEqual({ calls: 2 })
})

test.each(['queues-of-0.6', 'queues-beside-0.6'])('the MQTT queues in a checkpoint open whole (%s)', async archive => {
  const { world, start } = worldOf(archive, { servers: 1 })
  const [a] = await start('a')
  await expectQueues(await world.until(storeAt(a, 'open')))
})
