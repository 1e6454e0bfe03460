import type { TuttiError } from 'tutti'
import { beforeAll, describe, expect, test } from 'vitest'
import { DAMAGES, damageFile, logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { summarize } from '../../../src/log/summary.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { type Application, votersIn } from '../../setup/logged-world.js'
import { EVERY_CASE } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { MajorityWorld } from '../majority/world.js'

allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED')

type Files = ReadonlyMap<string, Uint8Array>

const ORDERS = ['abc', 'acb', 'bac', 'bca', 'cab', 'cba']
const WRITES = 36

const filesOf = (world: MajorityWorld, name: string): Files => {
  const disk = world.disk(name, 'log')
  return new Map(logFilesOf(disk).map(file => [file, disk.files.get(file)!.read(0, Infinity)]))
}
const codesOf = ({ warnings }: MajorityWorld) => warnings.map(text => text.split(':')[0])

/** The logs of three stopped servers. a and b have their own checkpoints, and c has one from a peer. */
let logs: Record<string, Files>
/** By server and file: its first version, or for a checkpoint the first of them all. */
const older = new Map<string, Uint8Array>()

beforeAll(async () => {
  const world = new MajorityWorld()
  const [a, b] = await world.found()
  const map = await world.openMap(a)
  for (let i = 0; i < WRITES; i++) {
    await world.until(map.set(`${i}`.padEnd(300), i))
    if (i === 8 || i === 16 || i === 24) await world.until(Promise.all([a, b].map(({ group }) => group.checkpoint())))
    if (i === 26) {
      world.crash('c')
      for (const file of filesOf(world, 'c').keys()) replaceFile(world.disk('c', 'log'), file, undefined)
      for (const key of older.keys()) if (key.startsWith('c ')) older.delete(key)
      await world.spawn('c')
    }
    for (const name of 'abc')
      for (const [file, bytes] of filesOf(world, name))
        if (!older.has(keyOf(name, file))) older.set(keyOf(name, file), bytes)
  }
  await world.run(500)
  logs = Object.fromEntries([...'abc'].map(name => [name, filesOf(world, name)]))
})

const keyOf = (name: string, file: string) => `${name} ${file.endsWith('.state') ? 'state' : file}`

interface Harm {
  readonly name: string
  readonly file: string
  readonly how: keyof typeof DAMAGES | 'outdated'
}

const harmsOf = (name: string): Harm[] =>
  [...logs[name].keys()].flatMap(file =>
    [...Object.keys(DAMAGES), 'outdated'].map(how => ({ name, file, how }) as Harm),
  )
const lastCheckpointOf = (name: string) => [...logs[name].keys()].findLast(file => file.endsWith('.state'))!

function worldWith(harms: readonly Harm[], seed = 1): MajorityWorld {
  // With the seed of the first world, a new log would get the id of an old one.
  const world = new MajorityWorld({ seed: seed + 2 })
  for (const name of 'abc') for (const [file, bytes] of logs[name]) replaceFile(world.disk(name, 'log'), file, bytes)
  for (const { name, file, how } of harms) {
    const disk = world.disk(name, 'log')
    if (how === 'outdated') replaceFile(disk, file, older.get(keyOf(name, file)))
    else damageFile(disk, file, how, 0.6)
  }
  return world
}

/** Starts the servers in turn. Resolves with what each has read of the old writes once it has written, or its error. */
async function restart(world: MajorityWorld, order: string): Promise<(number | TuttiError)[]> {
  const results = []
  for (const name of order) {
    const serve = async (application: Application) => {
      const map = await world.openMap(application)
      await world.until(map.set(name, -1))
      return [...map.values()].filter(value => value >= 0).length
    }
    results.push(
      world
        .spawn(name)
        .then(serve)
        .catch(error => error),
    )
    await world.run(700)
  }
  return Promise.all(results)
}

async function isIntact(world: MajorityWorld, name: string): Promise<boolean> {
  const mount = world.disk(name, 'log').mount()
  const { fault, gap, checkpoints } = await world.until(summarize(mount))
  await mount.release()
  return fault?.isTorn !== false && gap === undefined && checkpoints.at(-1)?.isIntact !== false
}

describe('at the start', () => {
  test.each(['a', 'c'])(
    'no damage to a file of %s costs a write, and all three serve again',
    { tags: 'slow' },
    async name => {
      for (const [i, harm] of harmsOf(name).entries()) {
        for (const order of EVERY_CASE ? ORDERS : [ORDERS[i % ORDERS.length]]) {
          const world = worldWith([harm], i)
          const [before, wasIntact] = [filesOf(world, name), await isIntact(world, name)]
          const what = `${JSON.stringify(harm)}, ${order}`
          expect(await restart(world, order), what).toEqual([WRITES, WRITES, WRITES])
          const aside = [...world.disk(name, 'log').files.keys()].flatMap(
            path => /^damaged-.*\/(.*)/.exec(path)?.[1] ?? [],
          )
          expect(aside.sort(), what).toEqual(wasIntact ? [] : [...before.keys()])
        }
      }
    },
  )

  test('with two damaged logs the group has every write, or refuses and names the files', {
    tags: 'slow',
  }, async () => {
    const random = new SeededRandom(1)
    for (let seed = 0; seed < (EVERY_CASE ? 40 : 12); seed++) {
      const harms = [random.pick(harmsOf('a')), random.pick(harmsOf('c'))]
      const world = worldWith(harms, seed)
      const intact = [await isIntact(world, 'a'), await isIntact(world, 'c')].filter(Boolean).length
      if (intact === 2) continue
      const results = await restart(world, random.pick(ORDERS))
      const what = `${JSON.stringify(harms)}: ${results}`
      if (results.some(result => typeof result === 'number')) expect(results, what).toEqual([WRITES, WRITES, WRITES])
      else
        expect(
          results.filter(error => /\.(seg|state)/.test(`${error}`)),
          what,
        ).toHaveLength(2 - intact)
    }
  })

  test('a server keeps its files, founds nothing, and refuses after 30 s without a majority (R25)', async () => {
    const world = worldWith([{ name: 'c', file: lastCheckpointOf('c'), how: 'deleted' }])
    const before = [...filesOf(world, 'c').keys()]
    await expect(world.spawn('c')).rejects.toMatchObject({
      code: 'ERR_TUTTI_LOG_CORRUPT',
      message: /lacks the messages/,
    })
    expect(Math.floor(world.nowMs / 1_000)).toBe(30)
    expect(world.waits.c).toMatchObject({ reason: 'log', remedy: expect.stringContaining('Start the other servers') })
    expect([[...filesOf(world, 'c').keys()], await isIntact(world, 'c')]).toEqual([before, false])
  })

  test('a member without `servers` refuses at once', async () => {
    const world = worldWith([{ name: 'a', file: lastCheckpointOf('a'), how: 'corrupted' }])
    await expect(world.spawn('a', { servers: undefined, confirm: undefined })).rejects.toThrow(lastCheckpointOf('a'))
    expect(world.nowMs).toBeLessThan(100)
  })

  test('a log that ends before its checkpoint is damaged (R24)', async () => {
    const later = [...logs.a.keys()].filter(file => file.endsWith('.seg')).slice(1)
    expect(await isIntact(worldWith(later.map(file => ({ name: 'a', file, how: 'deleted' }))), 'a')).toBe(false)
  })
})

describe('in a running server', { tags: 'slow' }, () => {
  async function damaged(how: keyof typeof DAMAGES, names = 'a') {
    const world = new MajorityWorld()
    const [a, b] = await world.found(undefined, { state: undefined })
    const map = await world.openMap(a)
    for (let i = 0; i < 30; i++) await world.until(Promise.all([map.set(`${i}`.padEnd(300), i), a.group.send(`${i}`)]))
    const faults: unknown[] = []
    a.group.on('disk', fault => faults.push(fault)).on('reset', () => faults.push('reset'))
    for (const name of names) damageFile(world.disk(name, 'log'), logFilesOf(world.disk(name, 'log'))[1], how, 0.6)
    world.crash('c')
    await world.run(2_000)
    return { world, a, b, map, faults }
  }

  test.each(['corrupted', 'deleted'] as const)(
    'a provider with a %s file stays, and heals after the joiner (R25)',
    async how => {
      const { world, a, b, map, faults } = await damaged(how)
      const joining = world.replace('c', { state: undefined })
      expect(await world.longestWrite(b, 5_000)).toBeLessThan(500)
      const c = await joining
      await world.until(map.set('after', 1))
      await world.run(100)
      expect(codesOf(world)).toEqual(['a TUTTI_LOG_DAMAGED', 'a TUTTI_LOG_REPLACED'])
      expect([faults, a.errors, votersIn(a), map.size]).toEqual([['damaged', null], [], ['a', 'b', 'c'], 31])
      expect([a.texts, c.texts]).toEqual([b.texts, b.texts])
      await world.until(a.group.leave())
      expect((await world.restart('a'))[0].texts).toEqual(b.texts)
    },
  )

  test('two damaged servers keep their logs, and go on (R25)', async () => {
    const { world, a, b } = await damaged('corrupted', 'ab')
    expect(await world.isPending(world.replace('c', { state: undefined }))).toBe(true)
    const { id } = a.group.view
    expect(await world.longestWrite(b, 2_000)).toBeLessThan(100)
    expect([codesOf(world), a.group.view.id]).toEqual([['a TUTTI_LOG_DAMAGED', 'b TUTTI_LOG_DAMAGED'], id])
  })

  test('two damaged servers do not count on each other (R25)', async () => {
    const world = new MajorityWorld()
    const [a, b, c] = await world.found()
    const map = await world.openMap(c)
    await world.until(map.set('apples', 1))
    await world.fill(a, 60)
    // The largest closed segment has messages, so the checkpoint reads it to compute the map.
    for (const name of 'ab') {
      const [[largest]] = [...filesOf(world, name)].slice(1, -1).sort(([, x], [, y]) => y.length - x.length)
      damageFile(world.disk(name, 'log'), largest, 'corrupted', 0.6)
    }
    world.impair({ delayMs: [20, 20] })
    await world.until(Promise.allSettled([a, b].map(({ group }) => group.checkpoint())))
    await world.run(5_000)
    expect(codesOf(world).sort()).toEqual(['a TUTTI_LOG_DAMAGED', 'b TUTTI_LOG_DAMAGED'])
    expect(a.group.stats().awaitedDisks).toEqual([])
  })

  test('old damage does not keep a server from returning, or from helping another to return', async () => {
    const world = new MajorityWorld()
    const [a, , c] = await world.found()
    for (let i = 0; i < 80; i++) await world.confirm(a, `${i}`.padEnd(200))
    for (const name of 'abc')
      damageFile(world.disk(name, 'log'), logFilesOf(world.disk(name, 'log'))[3], 'corrupted', 0.6)
    world.partition(['c'])
    await world.run(2_000)
    await world.confirm(a, 'missed')
    world.heal()
    await world.run(3_000)
    expect([c.texts, c.errors, votersIn(c)]).toEqual([a.texts, [], ['a', 'b', 'c']])
  })

  test('a map that the damaged log cannot supply opens after the healing', async () => {
    const world = new MajorityWorld()
    const [a] = await world.found()
    const map = await world.openMap(a)
    // A small map would reopen from memory.
    for (let i = 0; i < 30; i++) await world.until(map.set(`${i}`, ''.padEnd(80_000)))
    map.close()
    await world.run(100)
    damageFile(world.disk('a', 'log'), logFilesOf(world.disk('a', 'log'))[1], 'corrupted', 0.6)
    expect([(await world.openMap(a)).size, a.errors]).toEqual([30, []])
    expect(codesOf(world)).toContain('a TUTTI_LOG_REPLACED')
  })
})

test('a damaged log is replaced although its server knows the address of only one other', {
  tags: 'slow',
}, async () => {
  const world = worldWith([{ name: 'a', file: lastCheckpointOf('a'), how: 'corrupted' }])
  await Promise.all([...'bc'].map(name => world.spawn(name)))
  const mend = world.cut('a', 'c', { multicastOnly: true })
  const joining = world.spawn('a')
  await world.runUntil(() => codesOf(world).some(code => code.includes('TUTTI_LOG_REPLACED')), 5_000)
  mend()
  expect((await world.openMap(await joining)).size).toBe(WRITES)
})

test('a founder whose log has lost all but its first start rejoins, although it has restarted alone', {
  tags: 'slow',
}, async () => {
  const world = new MajorityWorld()
  const founding = world.spawn('a')
  await world.run(2_000)
  const early = filesOf(world, 'a')
  const [, b] = await Promise.all([founding, world.spawn('b'), world.spawn('c')])
  await world.confirm(b, 'one')
  world.crash('a')
  for (const file of filesOf(world, 'a').keys()) replaceFile(world.disk('a', 'log'), file, early.get(file))
  world.partition(['a'])
  const joining = world.spawn('a')
  await world.run(5_000)
  world.heal()
  await world.until(joining, 8_000)
  await world.confirm(b, 'two')
  world.cutPower('a', 'b', 'c')
  for (const { texts } of await world.restart('a', 'b')) expect(texts).toEqual(['one', 'two'])
})

describe('a copy of a log', () => {
  async function copied() {
    const world = new MajorityWorld()
    const [a, , c] = await world.found()
    await world.confirm(a, 'one')
    await world.run(500)
    for (const [file, bytes] of filesOf(world, 'b')) replaceFile(world.disk('copy', 'log'), file, bytes)
    return { world, a, c }
  }

  test('that restarts the group behind a partition is reported, and its side stops (S7)', async () => {
    allowWarnings('ERR_TUTTI_LINEAGE')
    const { world, a, c } = await copied()
    world.partition(['a', 'b'])
    const copy = await world.spawn('copy')
    await world.confirm(a, 'two')
    world.heal()
    await world.run(10_000)
    expect([a, c, copy].map(({ group }) => group.hasQuorum)).toEqual([true, false, false])
    for (const { errors } of [a, c, copy]) expect(errors.map(({ code }) => code)).toEqual(['ERR_TUTTI_LINEAGE'])
    expect((await world.restart('c'))[0].texts).toEqual(['one', 'two'])
  })

  test('takes the seat under another name if the original has stopped', { tags: 'slow' }, async () => {
    const { world, a } = await copied()
    world.crash('b')
    await world.spawn('copy')
    await world.run(10_000)
    expect([votersIn(a), a.errors]).toEqual([['a', 'c', 'copy'], []])
  })
})
