import type { ChangeOrigin } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { digestOf } from '../../../src/protocol/byzantine/roster.js'
import { Ledger } from '../../../src/protocol/byzantine/storage/ledger.js'
import { Rope } from '../../../src/protocol/byzantine/storage/rope.js'
import { SnapshotStore } from '../../../src/protocol/byzantine/storage/snapshot-store.js'
import { Download } from '../../../src/protocol/byzantine/transport/download.js'
import { UNIT_BYTES } from '../../../src/protocol/byzantine/transport/packets.js'
import { StateTable } from '../../../src/services/byzantine/state-table.js'
import { type App, ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const LOGGED = { log: { dir: 'log' }, checkpointBytes: 131_072 }
const LARGE = 'x'.repeat(70_000)

afterEach(() => void vi.restoreAllMocks())

const append = (text: string, more: string, { from }: ChangeOrigin) => text + from.name + more
const open = ({ group }: App, apply = append) => group.replicate('text', { initial: () => '', apply })

/** Opens the state, and returns it with the number of changes that were applied to the snapshot. */
async function inspect(world: ByzantineWorld, app: App): Promise<[state: string, changes: number]> {
  const apply = vi.fn(append)
  const replica = await world.until(open(app, apply))
  replica.close()
  return [replica.state, apply.mock.calls.length]
}

/** Opens the state at these members, and makes its first change. The state is then the first member's name. */
async function begin(world: ByzantineWorld, apps: readonly App[]) {
  const replicas = await world.until(Promise.all(apps.map(app => open(app))))
  await world.run(300)
  await world.until(replicas[0].send(''))
  await world.run(50)
  return replicas
}

async function restart(world: ByzantineWorld, names = 'abcd'): Promise<App[]> {
  for (const name of names) world.crash(name, { losesPower: true })
  return world.startAll(names)
}

/** The sizes of the checkpoints that members make from now on; null for one that is skipped. */
function watchCheckpoints(): () => (number | null)[] {
  const { mock } = vi.spyOn(Ledger.prototype, 'addCheckpoint')
  return () => mock.calls.map(([, checkpoint]) => checkpoint?.length ?? null)
}

const stopDownloads = () => vi.spyOn(SnapshotStore.prototype, 'download').mockReturnValue(false)

describe('a large snapshot', () => {
  test.each(['silent', 'withhold', 'poison'] as const)(
    'reaches all members beside a holder that is %s',
    { tags: 'slow' },
    async lie => {
      const world = new ByzantineWorld()
      const [a, b, c, d] = await world.startAll()
      const [replica] = await begin(world, [b, a, c])
      const downloads = stopDownloads()
      await world.until(replica.send(LARGE))
      await world.run(100)
      // The first provider of d.
      a.liar.lies = [lie]
      downloads.mockRestore()
      await world.run(lie === 'poison' ? 1_000 : 500)
      expect(await inspect(world, d)).toEqual([`bb${LARGE}`, 0])
      if (lie === 'poison') expect(d.group.stats().dropped.digest).toBeGreaterThan(0)
    },
  )

  test('B31: that of a faulty member is not fetched, and that of k + 1 members is', async () => {
    allowWarnings('ERR_TUTTI_STATE')
    const world = new ByzantineWorld()
    const [a, b, c, d] = await world.startAll()
    const added = vi.spyOn(SnapshotStore.prototype, 'add')
    await open(a, (text, more, origin) => append(text, more.toUpperCase(), origin))
    const [replica] = await begin(world, [b])
    await world.until(replica.send(LARGE))
    await world.run(300)
    expect(added).toHaveBeenCalledTimes(2)
    await world.until(open(c))
    await world.run(300)
    expect(await inspect(world, d)).toEqual([`bb${LARGE}`, 0])
    expect([a, b, c, d].map(({ errors }) => errors.length)).toEqual([1, 0, 0, 0])
  })

  test('B31: it becomes the base with the promises of 2k + 1 members, given at level 1', () => {
    const table = new StateTable({ size: 4, faultsMax: 1 })
    const id = [digestOf('s'), 70_000] as const
    const hold = (member: number) => table.hold('s', member, 1, ...id) !== undefined
    table.change('s', 0, 1, new Uint8Array(70_000))
    expect([0, 1, 2].map(hold)).toEqual([false, false, false])
    table.attest('s', 3, 1, ...id)
    table.upgrade(1)
    table.attest('s', 2, 1, ...id)
    table.hold('s', 2, 1, id[0], 70_001)
    expect([0, 0, 1, 2].map(hold)).toEqual([false, false, false, true])
    expect(table.get('s')).toMatchObject({ baseVersion: 1, changes: [], changeBytes: 0 })
  })

  test('B32: it outlives a power cut, although no member opens the state again', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld({ log: { dir: 'log' }, checkpointBytes: 524_288 })
    const [a, b] = await world.startAll()
    const [replica] = await begin(world, [a, b])
    await world.until(replica.send(LARGE))
    await world.run(300)
    const sizes = watchCheckpoints()
    const apps = await restart(world)
    await world.talk(apps[0], 32)
    await world.run(300)
    expect(sizes().map(size => size! > LARGE.length)).toEqual([true, true, true, true])
    for (const app of await restart(world)) expect(await inspect(world, app)).toEqual([`aa${LARGE}`, 0])
  })

  test('B33: a promise outlives the checkpoints that lack it', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld(LOGGED)
    const [a, b] = await world.startAll()
    const [replica, other] = await begin(world, [a, b])
    other.close()
    await world.until(replica.send(LARGE))
    await world.talk(a, 32)
    const add = vi.spyOn(SnapshotStore.prototype, 'add')
    await restart(world, 'a')
    expect(add.mock.calls.at(-1)?.[0]).toMatchObject({ name: 'text', version: 2 })
  })

  test('B34: a member that cannot fetch it warns, opens the state from the changes, and then makes checkpoints', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_CHECKPOINT_SKIPPED')
    const world = new ByzantineWorld({ checkpointBytes: 65_536 })
    const [a, b, c, d] = await world.startAll()
    const [replica] = await begin(world, [a, b, c])
    stopDownloads()
    for (let i = 0; i < 2; i++) {
      await world.until(replica.send(LARGE))
      await world.talk(a, 22)
    }
    expect([a.warnings, d.warnings]).toEqual([[], ['TUTTI_CHECKPOINT_SKIPPED']])
    expect(await inspect(world, d)).toEqual([replica.state, 2])
    await world.talk(a, 1)
    const sizes = watchCheckpoints()
    await world.talk(a, 8)
    expect(sizes()).not.toContain(null)
    expect(await inspect(world, d)).toEqual([replica.state, 0])
  })

  test('one that is due when a key is replaced is completed by the new members', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_REMOVED')
    const world = new ByzantineWorld(LOGGED)
    const [a, b, c, d] = await world.startAll()
    const [replica] = await begin(world, [a, b])
    const downloads = stopDownloads()
    await world.until(replica.send(LARGE))
    await world.run(100)
    const list = { b: 'b', c: 'c', d: 'd', e: 'e' }
    await world.until(Promise.all([b, c, d].map(({ group }) => group.reconfigure({ members: list }))))
    const [e] = await world.startAll('e', { e: { members: list } })
    downloads.mockRestore()
    expect(await inspect(world, c)).toEqual([`aa${LARGE}`, 1])
    await world.run(500)
    expect(await inspect(world, e)).toEqual([`aa${LARGE}`, 0])
  })

  test('one that is due before the upgrade is fetched after it', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll('abc')
    const [replica] = await begin(world, [a])
    await world.until(replica.send(LARGE))
    const [d] = await world.startAll('d')
    await world.run(300)
    await world.until(open(b))
    await world.run(300)
    expect(await inspect(world, d)).toEqual([`aa${LARGE}`, 0])
  })

  test('all members can leave while they announce it', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const apps = await world.startAll()
    const [replica] = await begin(world, apps)
    await world.until(replica.send(LARGE))
    await world.until(Promise.all(apps.map(({ group }) => group.leave())), 1_000)
  })
})

describe('a large map', { tags: 'slow' }, () => {
  const openMap = ({ group }: App) => ReplicatedMap.open<string | number>(group, 'm')
  const VALUE_BYTES = 10_000

  async function fill(world: ByzantineWorld, map: ReplicatedMap<string | number>, entries: number) {
    for (let i = 0; i < entries; i += 2)
      await world.until(Promise.all([i, i + 1].map(n => map.set(`${n}`, `${n}`.padEnd(VALUE_BYTES)))))
  }

  test('its checkpoints stay under 1.5 times its data, at all members', async () => {
    const world = new ByzantineWorld({ checkpointBytes: 524_288 })
    const [a, b] = await world.startAll()
    const [map] = await Promise.all([a, b].map(openMap))
    const sizes = watchCheckpoints()
    await fill(world, map, 60)
    for (let round = 0; round < 25; round++) {
      await fill(world, map, 4)
      await world.run(30)
    }
    expect(sizes().length).toBeGreaterThan(16)
    expect(sizes()).not.toContain(null)
    expect(Math.max(...(sizes() as number[]))).toBeLessThan(1.5 * 60 * VALUE_BYTES)
  })

  test('a member that skips to a checkpoint keeps its entries until it has loaded the new ones', async () => {
    const world = new ByzantineWorld({ checkpointBytes: 262_144 })
    const [a, b, , d] = await world.startAll()
    const [map, , copy] = await Promise.all([a, b, d].map(openMap))
    await world.until(copy.set('n', 1))
    await world.run(300)
    await world.until(copy.set('n', 2))
    world.impair({ loss: 1 }, { to: 'd' })
    await fill(world, map, 240)
    const sizes: number[] = []
    let updated!: Promise<unknown>
    copy.on('replaced', () => sizes.push(copy.size))
    d.group.once('view', () => {
      sizes.push(copy.size)
      updated = copy.update('n', n => Number(n) + 1)
    })
    world.heal()
    await world.runUntil(() => updated !== undefined)
    expect(await world.until(updated)).toBe(3)
    await world.run(100)
    expect([sizes[0], sizes[1] > 200, copy.size, map.get('n'), d.errors]).toEqual([1, true, 241, 3, []])
  })
})

describe('work in steps', { tags: 'slow' }, () => {
  /** An empty part stands for a slice of work. */
  function* slowly(text: string, pulled: () => void) {
    for (let i = 0; i < 16_000; i++, pulled()) yield new Uint8Array()
    yield Buffer.from(text)
  }
  const restore = (parts: readonly Uint8Array[]) => Buffer.concat(parts).toString()

  test('changes are applied while a snapshot is encoded, and it has none of them', async () => {
    const world = new ByzantineWorld()
    const [a, b, , d] = await world.startAll()
    const seen = new Set<number>()
    const machine = { initial: () => '', apply: append, restore }
    const snapshot = (text: string) => slowly(text, () => seen.add(replica.state.length))
    const [replica] = await Promise.all([a, b].map(({ group }) => group.replicate('text', { ...machine, snapshot })))
    await world.run(300)
    await world.until(Promise.all([replica.send(LARGE), replica.send('later')]))
    await world.run(1_000)
    const apply = vi.fn(append)
    const late = await world.until(d.group.replicate('text', { ...machine, apply }))
    expect([late.state, apply.mock.calls.length, seen.has(late.state.length)]).toEqual([`a${LARGE}alater`, 1, true])
  })

  test('a generator function, which reads the state itself, runs to its end at once', async () => {
    const world = new ByzantineWorld()
    const [a, b, , d] = await world.startAll()
    const machine = {
      initial: (): string[] => [],
      apply: (texts: string[], text: string) => void texts.push(text),
      *snapshot(texts: string[]) {
        yield* slowly('', () => {})
        yield Buffer.from(JSON.stringify(texts))
      },
      restore: (parts: readonly Uint8Array[]): string[] => JSON.parse(restore(parts)),
    }
    const [replica] = await Promise.all([a, b].map(({ group }) => group.replicate('texts', machine)))
    await world.until(Promise.all([replica.send(LARGE), replica.send('later')]))
    await world.run(1_000)
    expect((await world.until(d.group.replicate('texts', machine))).state).toEqual([LARGE, 'later'])
  })

  test('a state that is opened while the log is replayed has all of its changes', async () => {
    const world = new ByzantineWorld({ log: { dir: 'log' } })
    const [a] = await world.startAll()
    const [replica] = await begin(world, [a])
    for (let i = 0; i < 2; i++) {
      await world.until(Promise.all(Array.from({ length: 4_200 }, () => replica.send(''))))
    }
    await world.until(replica.send('last'))
    world.crash('d')
    const opening = world.spawn('d').then(open)
    expect(await world.until(opening.then(({ state }) => state.length))).toBe(replica.state.length)
  })

  test('a load ends with its signal or with a failing decoder, and the name is free again', async () => {
    const world = new ByzantineWorld()
    const [a, b, , d] = await world.startAll()
    const [replica] = await begin(world, [a, b])
    for (let i = 0; i < 3; i++) await world.until(replica.send('x'.repeat(1_040_000))).then(() => world.run(100))
    await world.run(300)
    const machine = { initial: () => '', apply: append }
    const controller = new AbortController()
    const loading = d.group.replicate('text', { ...machine, signal: controller.signal })
    controller.abort()
    await expect(loading).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    const broken = d.group.replicate('text', { ...machine, restore: () => JSON.parse('') })
    await expect(world.until(broken)).rejects.toThrow('the replicated state text cannot be restored')
    expect(await inspect(world, d)).toEqual([replica.state, 0])
  })
})

test('B13: a provider cannot change bytes that have been hashed', () => {
  const bytes = new Uint8Array(2_000_000).fill(7)
  const download = new Download({ digest: digestOf(bytes), length: bytes.length }, 0, 0)
  const half = 1_280_000
  download.want()
  download.poll(0, half, () => 0)
  download.add(0, 0, bytes.subarray(0, half))
  download.poll(1, half, () => 0)
  download.add(0, half / UNIT_BYTES - 1, bytes.slice(half - UNIT_BYTES).fill(9, 0, UNIT_BYTES))
  expect(Buffer.compare(download.verify()!, bytes)).toBe(0)
})

test('a rope has the bytes of its chunks', () => {
  const rope = new Rope([[], [0, 1], [], [2], [3, 4, 5], []].map(chunk => Uint8Array.from(chunk)))
  for (let begin = 0; begin <= 6; begin++)
    for (let end = begin; end <= 7; end++)
      expect([...rope.subarray(begin, end)]).toEqual([0, 1, 2, 3, 4, 5].slice(begin, end))
})
