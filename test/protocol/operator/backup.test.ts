import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { Group, JoinOptions, Replica } from 'tutti'
import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { backupSources } from '../../../src/cli/operator/backup-sources.js'
import { planReform } from '../../../src/cli/operator/reforming.js'
import { requireSeats } from '../../../src/cli/operator/seats.js'
import { openBackup, verifyBackup } from '../../../src/log/backup/reader.js'
import { restore } from '../../../src/log/backup/restore.js'
import { checkRestoreOptions, type RestoreOptions } from '../../../src/runtime/restore-options.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { namesIn } from '../../setup/logged-world.js'
import { NO_LOG, OperatedWorld } from '../../setup/operated-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const secret = '5f0c8a1be4d7936250aa17c3e98b4d6f'
const CHECKPOINTS: JoinOptions = { log: { dir: 'log', sync: 'never', checkpointBytes: 2_000 } }
const SUM = { initial: () => 0, apply: (sum: number, more: number) => sum + more }

const joinAsTool = (world: OperatedWorld, options: JoinOptions = {}): Promise<Group> =>
  world.join('orders', { name: 'tool', voter: false, receive: false, secret: options.secret })

async function takeBackup(world: OperatedWorld, from: string, options?: JoinOptions): Promise<Buffer> {
  const tool = await joinAsTool(world, options)
  const bytes = await world.until(buffer(Readable.from(tool.internals.backupFrom(from))))
  await world.until(tool.leave())
  return bytes
}

/** The clock of the restoring host is far behind. */
async function restoreAt(world: OperatedWorld, host: string, bytes: Buffer, options: RestoreOptions = {}) {
  const backup = await openBackup(Readable.from([bytes]), 'file')
  const { group, terms } = checkRestoreOptions(options, backup.summary.group, backup.view)
  const log = await world.until(world.disk(host, 'log').open({ group, salt: 7, sync: 'never' }))
  const random = new SeededRandom(world.seed + 99 + host.charCodeAt(0))
  await world.until(restore(backup, log, { random: () => random.next(), timeOfDayMs: 0, terms }))
}

test.each<[string, JoinOptions, number]>([
  ['whole logs', {}, 1],
  ['checkpoints and a secret', { ...CHECKPOINTS, secret }, 3],
  ['small messages', { ...CHECKPOINTS, limits: { messageBytesMax: 400 } }, 4],
])(
  'a backup under writes restores every write that was confirmed before it: %s',
  { tags: 'slow' },
  async (_, options, seed) => {
    const world = new OperatedWorld({ seed, loss: 0.01 })
    const members = await world.startAll('abc', options)
    const [a] = members
    const [sum] = await world.until(Promise.all(members.map(({ group }) => group.replicate('sum', SUM))))
    const map = await world.openMap(a)
    let confirmed = 0
    let isWriting = true
    const writing = (async () => {
      for (let i = 0; isWriting; confirmed = ++i)
        await Promise.all([a.group.send(`${i}`.padEnd(100), { durable: true }), map.set(`${i}`, i), sum.send(1)])
    })()
    await world.runUntil(() => confirmed >= 20)
    const before = confirmed
    const bytes = await takeBackup(world, 'c', options)
    expect(confirmed).toBeGreaterThan(before)
    isWriting = false
    await world.until(writing)
    world.cutPower('a', 'b', 'c')

    await restoreAt(world, 'x', bytes)
    for (const member of await world.startAll('xy', options)) {
      const [restoredMap, restoredSum] = [
        await world.openMap(member),
        await world.until(member.group.replicate('sum', SUM)),
      ]
      expect(member.texts).toEqual(a.texts.slice(0, member.texts.length))
      expect([...restoredMap]).toEqual([...map].slice(0, restoredMap.size))
      for (const count of [member.texts.length, restoredMap.size, restoredSum.state]) {
        expect(count).toBeGreaterThanOrEqual(before)
        expect(Math.abs(count - member.texts.length)).toBeLessThanOrEqual(1)
      }
      expect(member.errors).toEqual([])
    }
  },
)

test('the commands tell a restore on one server from a restore on two', async () => {
  allowWarnings('ERR_TUTTI_LINEAGE')
  const world = new OperatedWorld()
  const [a] = await world.startAll('a')
  await world.confirm(a, 'one')
  const bytes = await takeBackup(world, 'a')
  world.cutPower('a')
  const operator = await world.operator()
  async function expectBoth(reform: RegExp, seats: RegExp): Promise<void> {
    await expect(world.until(planReform(operator))).rejects.toThrow(reform)
    const reports = await world.until(operator.find())
    expect(() => requireSeats('orders', reports)).toThrow(seats)
  }
  async function restoreAndStart(host: string): Promise<void> {
    await restoreAt(world, host, bytes, { servers: 3 })
    world.spawn(host, { servers: 3 }).catch(() => {})
    await world.run(1_000)
  }
  await restoreAndStart('x')
  await expectBoth(/x runs orders alone.*empty directories/, /has logs, but no seats/)
  await restoreAndStart('y')
  await expectBoth(/x and y run separate groups.*--adopt/, /x and y run separate groups/)
})

test.each(['open', 'closed'])(
  'a custom state survives that the source has never opened, %s elsewhere',
  { tags: 'slow' },
  async state => {
    const world = new OperatedWorld()
    // b may begin its checkpoint before it has applied the notice that a has closed the state.
    if (state === 'closed') allowWarnings('TUTTI_LOG_PINNED')
    const [a, b] = await world.startAll('ab', CHECKPOINTS)
    let sum: Replica<number, number> | undefined
    for (const n of [1, 2]) {
      if (sum === undefined || state === 'closed') sum = await world.until(a.group.replicate('sum', SUM))
      await world.until(sum.send(n))
      // The checkpoint can then borrow no snapshot, and lacks the change.
      if (state === 'closed') await world.until(Promise.resolve(sum.close()))
      await world.confirm(a, `${n}`)
      await world.until(b.group.checkpoint())
    }
    const bytes = await takeBackup(world, 'b')
    world.cutPower('a', 'b')
    await restoreAt(world, 'x', bytes)
    const [x] = await world.startAll('x')
    expect([x.texts, (await world.until(x.group.replicate('sum', SUM))).state]).toEqual([['1', '2'], 3])
  },
)

test('a restored group has its new options, frees old locks with higher tokens, and restarts', {
  tags: 'slow',
}, async () => {
  const world = new OperatedWorld()
  await world.run(5_000)
  const [a] = await world.startAll('abc', { failureTimeoutMs: 1_000 })
  const held = await world.until(
    new Promise<bigint>(resolve => lock(a.group, 'printer', ({ token }) => new Promise(() => resolve(token)))),
  )
  const bytes = await takeBackup(world, 'b')
  world.cutPower('a', 'b', 'c')
  await restoreAt(world, 'x', bytes, { messageBytesMax: 1_000 })
  const x = await world.spawn('x')
  expect(await world.until(lock(x.group, 'printer', ({ token }) => token))).toBeGreaterThan(held)
  await expect(x.group.send(new Uint8Array(1_001))).rejects.toMatchObject({ code: 'ERR_TUTTI_MESSAGE_SIZE' })
  await world.confirm(x, 'new')
  world.cutPower('x')
  expect((await world.restart('x'))[0].texts).toEqual(['new'])
})

test('a group with `servers` is restored to one server, and the others join it', { tags: 'slow' }, async () => {
  const world = new OperatedWorld()
  const start = (names: string) => Promise.all([...names].map(name => world.spawn(name, { servers: 3 })))
  const [a] = await start('abc')
  await world.confirm(a, 'old')
  const bytes = await takeBackup(world, 'b')
  world.cutPower('a', 'b', 'c')
  await restoreAt(world, 'x', bytes)
  const [, y] = await start('xy')
  await world.confirm(y, 'new')
  await world.until((await world.openMap(y)).set('key', 1))
  await start('z')
  await world.run(1_000)
  // The new servers have the seats, so any two of them restart the group.
  world.cutPower('x', 'y', 'z')
  const [, z] = await start('yz')
  await world.run(100)
  expect(z.texts).toEqual(['old', 'new'])
})

test('a restored group never merges with the old one', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_LINEAGE')
  const world = new OperatedWorld()
  const [a] = await world.startAll('ab')
  await world.confirm(a, 'both')
  await restoreAt(world, 'x', await takeBackup(world, 'b'))
  await world.confirm(a, 'old')
  const x = await world.spawn('x')
  await world.confirm(x, 'new')
  await world.run(5_000)
  expect([namesIn(a), a.texts, namesIn(x), x.texts]).toEqual([['a', 'b'], ['both', 'old'], ['x'], ['both', 'new']])
  expect(x.errors[0]).toMatchObject({ code: 'ERR_TUTTI_LINEAGE' })
})

test('a tool that stalls or dies takes no vote and holds up no write, and its source may die too', {
  tags: 'slow',
}, async () => {
  const world = new OperatedWorld({ receiveBufferBytes: 1 << 20 })
  const [a, b] = await world.startAll('abc', { state: undefined })
  await world.until(a.group.send(new Uint8Array(1_100_000)))
  const tool = await joinAsTool(world)
  const bytes = tool.internals.backupFrom('c')[Symbol.asyncIterator]()
  await world.until(bytes.next())
  expect(tool.self.voter).toBe(false)
  await world.confirm(a, 'meanwhile')
  world.cutPower('c')
  const rest = buffer(Readable.from({ [Symbol.asyncIterator]: () => bytes }))
  await expect(world.until(rest)).rejects.toThrow('c could not send its log: it has left')
  const whole = await world.until(buffer(Readable.from(tool.internals.backupFrom('b'))))
  expect(await verifyBackup(Readable.from([whole]), 'file')).toMatchObject({ group: 'orders' })
  world.cutPower('tool')
  await world.confirm(b, 'after')
})

test('the source of a backup is a junior with a log, in a group that has a quorum', { tags: 'slow' }, async () => {
  const world = new OperatedWorld()
  await world.startAll('abc')
  const operator = await world.operator()
  expect(await world.until(backupSources(operator))).toEqual(['c', 'b', 'a'])
  await expect(world.until(backupSources(operator, 'x'))).rejects.toMatchObject({ code: 'ERR_TUTTI_NOT_MEMBER' })
  world.cutPower('a', 'b')
  await world.run(3_000)
  await expect(world.until(backupSources(operator))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
  world.cutPower('c')
  await world.spawn('d', NO_LOG)
  await expect(world.until(backupSources(operator))).rejects.toThrow('orders keeps no log')
})
