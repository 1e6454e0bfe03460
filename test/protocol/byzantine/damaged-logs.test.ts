import { expect, test } from 'vitest'
import { DAMAGES, logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_LOG_DAMAGED')

const SETUP = { log: { dir: 'log' }, hasState: true, checkpointBytes: 131_072 }

const filesOf = (world, name, pattern) =>
  logFilesOf(world.disk(name, 'log'))
    .filter(file => pattern.test(file))
    .map(file => [file, world.disk(name, 'log').files.get(file).read(0, Infinity)])

const PLACES = {
  segment: (world, name) => filesOf(world, name, /^\d.*\.seg$/).at(-2),
  'newer checkpoint': (world, name) => filesOf(world, name, /\.state$/).at(-1),
  'older checkpoint': (world, name) => filesOf(world, name, /\.state$/).at(-2),
}

function damage(world, name, place = 'segment') {
  world.crash(name)
  const [file, bytes] = PLACES[place](world, name)
  replaceFile(world.disk(name, 'log'), file, DAMAGES.corrupted(bytes, 600))
}

async function busyGroup() {
  const world = new ByzantineWorld(SETUP)
  const apps = await world.startAll()
  await world.talk(apps[0], 20)
  await world.run(300)
  return { world, apps }
}

test.each(['segment', 'newer checkpoint'])('a member with a damaged %s heals, and votes again', async place => {
  allowWarnings('TUTTI_LOG_REPLACED')
  const { world, apps } = await busyGroup()
  damage(world, 'd', place)
  const [d] = await world.startAll('d')
  expect(d.warnings).toEqual(['TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED'])
  world.crash('c')
  await world.talk(d, 2)
  await world.until(d.group.leave())
  const [again] = await world.startAll('d')
  await world.talk(again, 1)
  expect([again.texts, apps[0].faults]).toEqual([apps[0].texts, []])
})

test('damage to the older checkpoint discards no votes', async () => {
  const { world, apps } = await busyGroup()
  world.crash('c')
  damage(world, 'd', 'older checkpoint')
  const [d] = await world.startAll('d')
  await world.talk(d, 20)
  expect([d.texts, d.warnings]).toEqual([apps[0].texts, ['TUTTI_LOG_DAMAGED']])
})

test('B51: the log stays while fewer than 2k + 1 others vote, and the error names a remedy of this mode', async () => {
  allowWarnings('TUTTI_DEGRADED')
  const { world } = await busyGroup()
  for (const name of 'cd') damage(world, name)
  const before = filesOf(world, 'd', /^\d/)
  const errors = await world.until(Promise.all([...'cd'].map(name => world.spawn(name).catch(error => error))), 40_000)
  expect(errors[1]).toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT', message: expect.stringContaining('tutti restore') })
  expect(errors[1].message).not.toContain('--reform')
  expect(world.reports.map(({ remedy }) => remedy)).toContainEqual(expect.stringMatching(/log is damaged.*Start c$/))
  expect(filesOf(world, 'd', /^\d/)).toEqual(before)
})

test.each([0, 20])(
  'B51: replaced keys cannot make a member give up its log, %i heights later',
  { tags: 'slow' },
  async heights => {
    allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MISMATCH')
    const { world, apps } = await busyGroup()
    const next = { ...members, a: 'new a' }
    await world.until(Promise.all(apps.slice(1).map(({ group }) => group.reconfigure({ members: next }))))
    await world.talk(apps[1], heights)
    await world.run(300)
    for (const name of 'abc') world.crash(name)
    damage(world, 'd', heights === 0 ? 'newer checkpoint' : 'segment')
    const before = logFilesOf(world.disk('d', 'log'))
    await world.until(Promise.all([...'abc'].map(name => world.spawn(name, { host: `thief ${name}` }))))
    await expect(world.until(world.spawn('d'), 40_000)).rejects.toMatchObject({ code: 'ERR_TUTTI_MEMBERS' })
    expect(logFilesOf(world.disk('d', 'log'))).toEqual(before)
  },
)

test('B50: a primary whose log has lost its end is not convicted', async () => {
  const world = new ByzantineWorld({ log: { dir: 'log' } })
  const [, b] = await world.startAll()
  await world.talk(b, 3)
  await world.run(300)
  const [file, bytes] = filesOf(world, 'a', /\.seg$/).at(-1)
  const earlier = bytes.slice()
  await world.talk(b, 1)
  world.crash('a')
  replaceFile(world.disk('a', 'log'), file, earlier)
  world.impair({ loss: 1 }, { to: 'a' })
  const starting = world.spawn('a')
  await world.run(100)
  world.heal()
  const a = await world.until(starting)
  await world.talk(a, 1)
  expect([b.faults, a.texts]).toEqual([[], b.texts])
})

test.each([true, false])(
  'B53: logs that are written again after a change of members open (state: %s)',
  async hasState => {
    allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MISMATCH', 'TUTTI_LOG_REPLACED', 'TUTTI_DEGRADED')
    const world = new ByzantineWorld({ log: { dir: 'log' }, hasState })
    const apps = await world.startAll()
    await world.talk(apps[0], 2)
    const next = { members: { ...members, a: 'new a' } }
    await world.until(Promise.all(apps.slice(1).map(({ group }) => group.reconfigure(next))))
    await world.talk(apps[1], 2)
    for (const disk of [...'bcd'].map(name => world.disk(name, 'log')))
      for (const file of logFilesOf(disk)) replaceFile(disk, file, undefined)
    await world.run(2_100)
    for (const name of 'bcd') world.crash(name, { losesPower: true })
    const [b] = await world.startAll('bcd', { b: next, c: next, d: next })
    await world.talk(b, 1)
    expect([b.texts.length, b.texts.slice(0, 4), b.faults]).toEqual([5, apps[1].texts, []])
  },
)
