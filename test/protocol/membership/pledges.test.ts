import { lock } from 'tutti/lock'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Application } from '../../setup/logged-world.js'
import { namesIn, SeatedWorld } from '../../setup/logged-world.js'

const TIMEOUT_MS = 5_000

let world: SeatedWorld
beforeEach(() => {
  world = new SeatedWorld()
})

interface Tenure {
  fromMs?: number
  untilMs?: number
}

/** Resolves when the member has the lock, which it holds until its signal aborts. */
async function hold({ group }: Application): Promise<Tenure> {
  const tenure: Tenure = {}
  lock(group, 'job', async ({ signal }) => {
    tenure.fromMs = world.nowMs
    await new Promise(resolve => signal.addEventListener('abort', resolve))
    tenure.untilMs = world.nowMs
  }).catch(() => {})
  await world.runUntil(() => tenure.fromMs !== undefined, 3 * TIMEOUT_MS)
  return tenure
}

/** The servers in `absent` leave, and then `holder` takes the lock. */
async function start({ names = 'abc', absent = 'c', holder = 'a', failureTimeoutMs = TIMEOUT_MS } = {}) {
  const members = await world.found([...names], { failureTimeoutMs })
  for (const name of absent) await world.until(members[names.indexOf(name)].group.leave())
  const held = await hold(members[names.indexOf(holder)])
  await world.run(500)
  return { members, held }
}

async function expectHandover(held: Tenure, successor: Application): Promise<void> {
  const next = await hold(successor)
  expect(held.untilMs ?? Number.POSITIVE_INFINITY).toBeLessThan(next.fromMs!)
}

/** How long those servers take to restart the group. */
async function restartMs(...names: string[]): Promise<number> {
  const fromMs = world.nowMs
  await world.restart(...names)
  return world.nowMs - fromMs
}

describe('a lock in a bare majority of the seats', () => {
  test.each([
    ['the junior', 'b', {}],
    ['the senior', 'a', { holder: 'b' }],
    ['the other one of two servers', 'b', { names: 'ab', absent: '' }],
    ['one of three, with five seats', 'b', { names: 'abcde', absent: 'de' }],
  ])('outlasts stalls of %s', { tags: 'slow' }, async (_, stalled, shape) => {
    const { held } = await start(shape)
    for (const ms of [1_500, 0.9 * TIMEOUT_MS - 500]) {
      world.pause(stalled, ms)
      await world.run(ms + 1_000)
    }
    expect(held.untilMs).toBeUndefined()
  })

  test.each(['ab', 'ba'])(
    'outlasts a stall during which the third server returns: %s',
    { tags: 'slow' },
    async ([holder, stalled]) => {
      const { members, held } = await start({ holder })
      world.pause(stalled, 3_000)
      await world.spawn('c')
      await world.run(2_000)
      expect([namesIn(members[0]), held.untilMs]).toEqual([['a', 'b', 'c'], undefined])
    },
  )

  test('ends before the others grant it after a restart with a shorter timeout', { tags: 'slow' }, async () => {
    const { held } = await start()
    world.partition(['a'])
    world.cutPower('b')
    const [, c] = await Promise.all(['b', 'c'].map(name => world.spawn(name, { failureTimeoutMs: 600 })))
    await expectHandover(held, c)
  })

  test('ends before a server that kept running grants it, which has lost its quorum to a crash', {
    tags: 'slow',
  }, async () => {
    const { members, held } = await start({ names: 'abcde', absent: 'de' })
    await world.run(TIMEOUT_MS)
    world.partition(['a'])
    world.crash('c')
    await world.restart('d', 'e')
    await expectHandover(held, members[1])
  })

  test('ends with the lease while the partner lacks the view on disk', async () => {
    const [a, , c] = await world.found(['a', 'b', 'c'], { failureTimeoutMs: TIMEOUT_MS })
    const held = await hold(a)
    world.stall('write', 'b')
    await world.until(c.group.leave())
    await world.run(600)
    world.partition(['a'])
    await world.run(1_050)
    expect(held.untilMs).toBeDefined()
  })

  test('ends a second after its holder has voted, since the others may be in the next view', async () => {
    const { held } = await start({ holder: 'b' })
    world.stall('sync', 'a')
    world.launch('d', 'orders', { name: 'd', voter: false, packetBytes: 512, waiting() {} }).catch(() => {})
    await world.run(2_000)
    expect(held.untilMs).toBeDefined()
  })
})

test.each([
  ['the others are a majority', { absent: '' }],
  ['the timeout is the default', { failureTimeoutMs: 600 }],
])('a holder that is cut off stops within a second if %s', async (_, shape) => {
  const { held } = await start(shape)
  world.partition(['a'])
  await world.run(1_000)
  expect(held.untilMs).toBeDefined()
})

describe('a restart', () => {
  test('waits less than the timeout for a server of a bare majority, and says so', async () => {
    await start()
    world.cutPower('a', 'b')
    const restarted = restartMs('b', 'c')
    await world.run(0.8 * TIMEOUT_MS)
    expect(world.waits.b).toMatchObject({ members: ['a'], remedy: expect.stringContaining('locks') })
    expect(await restarted).toBeLessThan(TIMEOUT_MS)
  })

  test.each([
    ['that server is back', {}, 'ab'],
    ['the last view had all servers', { absent: '' }, 'bc'],
    ['the timeout is the default', { failureTimeoutMs: 600 }, 'bc'],
  ])('does not wait if %s', { tags: 'slow' }, async (_, shape, returning) => {
    const { members } = await start(shape)
    world.cutPower(...namesIn(members[0]))
    expect(await restartMs(...returning)).toBeLessThan(500)
  })

  test('does not wait again for a server that has been silent for the timeout', { tags: 'slow' }, async () => {
    await start()
    world.partition(['a'])
    await world.run(TIMEOUT_MS + 500)
    expect(await restartMs('c')).toBeLessThan(1_500)
  })
})
