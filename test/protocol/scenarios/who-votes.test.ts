import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const LOG = { log: { dir: 'log' }, confirm: 'majority' } as const
const ABC = ['a', 'b', 'c']
const FORMS = [
  ['without logs', {}, {}],
  ['with logs', {}, LOG],
  ['with peers', { peers: true }, {}],
  ['with logs and peers', { peers: true }, LOG],
] as const

/** Replicas with the same options, each of which keeps one map open. */
class Replicas extends World {
  readonly maps: Record<string, ReplicatedMap<number>> = {}
  readonly errors: Record<string, { code: string; message: string }> = {}
  readonly exclusions: string[] = []

  /** Starts them together, and gives them two seconds. */
  async up(names: Iterable<string>, options?: JoinOptions): Promise<void> {
    for (const name of names) {
      const fail = error => {
        this.errors[name] = error
      }
      delete this.maps[name]
      this.spawn(name, options)
        .then(async group => {
          group.on('error', fail).on('rejoining', (_, reason) => this.exclusions.push(`${name} ${reason}`))
          this.maps[name] = await ReplicatedMap.open(group, 'stock')
        })
        .catch(fail)
    }
    await this.run(2_000)
  }

  async restart(name: string, options?: JoinOptions): Promise<void> {
    await this.leave(name)
    await this.up([name], options)
  }

  /** Whether a write at that replica commits within three seconds. */
  async commits(name: string, key = name): Promise<boolean> {
    const writing = this.maps[name]?.set(key, 1).then(
      () => true,
      () => false,
    )
    const isCommitted = await this.until(Promise.race([writing ?? false, this.sleep(3_000).then(() => false)]))
    // The other replicas apply it a little later.
    await this.run(300)
    return isCommitted
  }

  /** The view of that member, with the names of the voters in upper case. */
  viewAt(name: string): string {
    const names = this.groups[name].view.members.map(({ name, voter }) => (voter ? name.toUpperCase() : name))
    return names.sort((a, b) => a.localeCompare(b)).join('')
  }
}

async function replicas(names: string, options: JoinOptions, network = {}): Promise<Replicas> {
  const world = new Replicas(network, { quorumMin: undefined, ...options })
  await world.up(names.slice(0, 3))
  for (const name of names.slice(3)) await world.up(name)
  return world
}

describe.each(FORMS)('%s', (_, network, form) => {
  const tier = network.peers ? { tags: 'slow' } : {}

  describe('a list in `servers`', tier, () => {
    const listed = (names: string) => replicas(names, { servers: ABC, ...form }, network)

    test('makes every other replica a client without a log', async () => {
      const world = await listed('abcdef')
      expect([world.viewAt('f'), world.groups.d.hasLog, await world.commits('f')]).toEqual(['ABCdef', false, true])
      await world.leave('c')
      await world.run(2_000)
      expect([world.viewAt('f'), await world.commits('f')]).toEqual(['ABdef', true])
    })

    test('lets no number of other replicas create a second group', async () => {
      const world = await listed('abc')
      world.crash('c')
      world.partition([...'cdef'])
      await world.up('cdef')
      await world.run(10_000)
      expect([world.maps.d, await world.commits('c'), await world.commits('a')]).toEqual([undefined, false, true])
      world.heal()
      await world.run(5_000)
      expect([world.viewAt('a'), world.maps.f.has('a')]).toEqual(['ABCdef', true])
    })

    test('moves to other servers', async () => {
      const world = await listed('abc')
      await world.commits('a')
      for (const name of 'def') await world.up(name, { servers: [...'abcdef'] })
      expect(world.viewAt('a')).toBe('ABCDEF')
      for (const name of 'def') await world.restart(name, { servers: [...'def'] })
      for (const name of 'abc') {
        await world.leave(name)
        expect(await world.commits('d', `after ${name}`)).toBe(true)
      }
      world.crash('f')
      await world.run(2_000)
      expect([await world.commits('e'), world.viewAt('e'), world.maps.e.size]).toEqual([true, 'DE', 5])
    })

    test('replaces a number by a rolling restart', async () => {
      const world = await replicas('abcd', { servers: 3, ...form }, network)
      await world.commits('a')
      for (const name of 'dcba') await world.restart(name, { servers: 'a, b, c' })
      expect([world.viewAt('d'), await world.commits('d'), world.maps.a.size]).toEqual(['ABCd', true, 2])
    })

    test.each([
      ['d', [...'ade'], /a, b and c.*less than half/],
      ['d', 3, /a, b and c: pass that list/],
    ])('refuses %s with servers: %j', async (name, servers, message) => {
      const world = await listed('abc')
      await world.up(name, { servers })
      expect(world.errors[name]).toMatchObject({ code: 'ERR_TUTTI_OPTION', message: expect.stringMatching(message) })
      expect(world.viewAt('a')).toBe('ABC')
    })

    test('names the server that a first start lacks', async () => {
      const world = new Replicas(network, { servers: ABC, ...form })
      await world.up('abd')
      await world.run(3_000)
      expect(world.waits.a).toMatchObject({ members: ['c'], remedy: expect.stringContaining('no member is named c') })
      expect(world.waits.d).toMatchObject({ reason: 'members', members: ['c'] })
    })
  })

  describe('a number in `servers`', tier, () => {
    const counted = (names: string) => replicas(names, { servers: 3, ...form }, network)

    test('admits one standby, and tells a further process to list the servers', async () => {
      const world = await counted('abcde')
      await world.run(1_000)
      expect([world.viewAt('a'), await world.commits('d'), world.groups.e]).toEqual(['ABCd', true, undefined])
      expect(world.waits.e).toMatchObject({ reason: 'members', remedy: expect.stringContaining('list the names') })
      await world.leave('a')
      await world.run(2_000)
      expect([world.viewAt('e'), await world.commits('e')]).toEqual(['BCDe', true])
    })

    test('admits four of nine that start at once', async () => {
      const world = new Replicas(network, { servers: 3, ...form })
      await world.up('abcdefghi')
      await world.run(3_000)
      const [name, ...others] = Object.keys(world.groups)
      expect([others.length, world.viewAt(name).match(/[A-Z]/g)!.length, await world.commits(name)]).toEqual([
        3,
        3,
        true,
      ])
    })

    test('keeps its data through a rollout that starts each replacement first', async () => {
      const world = await counted('abc')
      for (const [old, fresh] of ['ad', 'be', 'cf']) {
        await world.up(fresh)
        expect(await world.commits(fresh)).toBe(true)
        await world.leave(old)
      }
      await world.run(1_000)
      expect([world.viewAt('f'), [...world.maps.f.keys()], world.exclusions]).toEqual(['DEF', [...'def'], []])
    })

    test('lets no waiting processes create a second group, or complete one', async () => {
      const world = await counted('abcdefg')
      await world.run(6_000)
      world.partition([...'efgh'])
      await world.up('h')
      await world.run(20_000)
      expect(Object.keys(world.groups).sort()).toEqual([...'abcd'])
      expect(world.waits.e.remedy).toMatch(/begins no other group/)
    })

    test('lets only one side of a rejecting firewall commit', async () => {
      const world = await counted('abcdef')
      await world.run(6_000)
      world.reject([...'cdef'])
      await world.run(5_000)
      expect([await world.commits('a'), await world.commits('c'), await world.commits('d')]).toEqual([
        true,
        false,
        false,
      ])
    })

    test('lets the servers start again beside waiting processes', async () => {
      const world = await counted('abcdefghi')
      await world.run(6_000)
      for (const name of 'abcd') world.crash(name)
      await world.up('abc')
      await world.run(5_000)
      expect([await world.commits('a'), world.viewAt('a').match(/[A-Z]/g)!.length]).toEqual([true, 3])
    })
  })

  test('a group with `servers` refuses a voter that omits them', async () => {
    const world = await replicas('abc', { servers: 3, ...form }, network)
    await world.up('s', { servers: undefined, confirm: undefined })
    expect(world.errors.s).toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringMatching(/servers: 3.*voter: false/),
    })
    expect([await world.commits('a'), world.viewAt('a')]).toEqual([true, 'ABC'])
  })
})

describe('a standby that gets no vote within a minute', () => {
  test('steps out of a group without logs, and returns only for a vote', async () => {
    const world = await replicas('abcd', { servers: 3 })
    await world.commits('a')
    await world.run(25_000)
    await world.up('x', { voter: false })
    await world.run(25_000)
    expect([world.viewAt('a'), world.exclusions]).toEqual(['ABCdx', []])
    await world.run(10_000)
    expect([world.viewAt('a'), world.exclusions]).toEqual(['ABCx', ['d standby']])
    expect(world.waits.d).toMatchObject({ reason: 'members', remedy: expect.stringContaining('list the names') })
    await world.commits('b')
    world.crash('a')
    await world.run(5_000)
    expect([world.viewAt('b'), await world.commits('d'), world.maps.d.size]).toEqual(['BCDx', true, 3])
  })

  test('does not help two restarted servers to discard the data of the third', async () => {
    const world = await replicas('abcd', { servers: 3 })
    await world.run(62_000)
    world.partition(['c', 'd'])
    await world.commits('a')
    for (const name of 'bc') world.crash(name)
    world.heal()
    world.partition(['a'])
    await world.up('bc')
    await world.run(20_000)
    expect([await world.commits('b'), await world.commits('d')]).toEqual([false, false])
    world.heal()
    await world.run(10_000)
    expect([await world.commits('b', 'later'), world.maps.b.has('a')]).toEqual([true, true])
  })

  test('stays in a group with logs', async () => {
    const world = await replicas('abcd', { servers: 3, ...LOG })
    await world.run(65_000)
    expect([world.viewAt('a'), world.exclusions]).toEqual(['ABCd', []])
  })
})

test('with `quorumMin` beside `servers`, every replica votes', async () => {
  const world = await replicas('abcde', { servers: 3, quorumMin: 2 })
  expect(world.viewAt('a')).toBe('ABCDE')
})

describe('voters without `servers`', () => {
  test.each([
    [3, 's'],
    [ABC, 'stu'],
  ])('do not stand in for the servers %j: %s', async (servers, scripts) => {
    const world = await replicas('abc', { servers })
    world.crash('c')
    world.partition(['c', ...scripts])
    for (const name of scripts) await world.add(name, { servers: undefined })
    await world.up('c')
    const { id } = world.groups.s.view
    await world.run(5_000)
    expect([world.groups.c, await world.commits('a'), world.groups.s.view.id]).toEqual([undefined, true, id])
    expect(world.waits.c.remedy).toMatch(/only 1 of 3 .* omits? that option/)
  })

  test.each([[3], [ABC]])('keep writing while a rolling restart introduces servers: %j', async servers => {
    const world = await replicas('abc', { quorumMin: 2 })
    for (const name of 'abc') {
      await world.restart(name, { servers, quorumMin: undefined })
      await world.run(65_000)
      expect(await world.commits(name)).toBe(true)
    }
    expect([world.viewAt('a'), world.maps.a.size, world.errors]).toEqual(['ABC', 3, {}])
  })

  test('that were there first are refused a minute after the last server has come', async () => {
    allowWarnings('ERR_TUTTI_OPTION')
    const world = new Replicas({}, { servers: 3, quorumMin: undefined })
    await world.up('s', { servers: undefined })
    await world.up('abc')
    await world.run(50_000)
    expect([await world.commits('a'), world.errors]).toEqual([true, {}])
    await world.run(15_000)
    expect([world.viewAt('a'), world.errors.s.message]).toEqual(['ABC', expect.stringContaining('omits that option')])
  })
})

describe('two groups that have begun apart', () => {
  async function apart(first: JoinOptions, second: JoinOptions): Promise<Replicas> {
    const world = await replicas('abcd', first)
    world.partition([...'wxyz'])
    await world.up('wxyz', second)
    for (const name of 'ax') await world.commits(name)
    world.heal()
    await world.run(10_000)
    return world
  }

  test('stay apart if their lists are unrelated, and say so', async () => {
    allowWarnings('ERR_TUTTI_LINEAGE')
    const world = await apart({ servers: ABC }, { servers: [...'xyz'] })
    expect([world.viewAt('a'), world.viewAt('x'), world.maps.a.has('a'), world.maps.x.has('x')]).toEqual([
      'ABCd',
      'wXYZ',
      true,
      true,
    ])
    expect(Object.values(world.errors)).toMatchObject([
      { code: 'ERR_TUTTI_LINEAGE', message: expect.stringContaining('refuses to merge') },
    ])
  })

  test('become one with a number, although the winner has no place left', async () => {
    const world = await apart({ servers: 3 }, { servers: 3 })
    const writers = []
    for (const name of 'abcdwxyz') if (await world.commits(name, 'later')) writers.push(name)
    expect(['abcd', 'wxyz']).toContain(writers.join(''))
  })
})

test.each([
  ['abc', 'bc'],
  ['abcde', 'cde'],
])('of the listed servers %s, %s return at new addresses, and need no re-form', async (names, lost) => {
  const world = new Replicas({}, { servers: [...names] })
  await world.up(names)
  await world.commits('a')
  for (const name of lost) {
    world.crash(name, { isSilent: true })
    world.addresses.release(name)
  }
  await world.run(3_000)
  for (const name of lost) await world.up(name)
  await world.run(8_000)
  expect([await world.commits('c'), world.maps.c.has('a')]).toEqual([true, true])
})

test('a list of addresses is explained as a mistake for `peers`', async () => {
  const world = new Replicas({}, { servers: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] })
  await world.up('abc')
  await world.run(3_000)
  expect(world.waits.a.remedy).toMatch(/no member named 10\.0\.0\.1 or .* a client named a\..*pass them as `peers`/)
})
