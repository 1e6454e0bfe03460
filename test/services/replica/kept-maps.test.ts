import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const LIST = { initial: () => [], apply: (list, item) => void list.push(item) }

class Shop extends World {
  open(name, map = 'stock') {
    return this.until(ReplicatedMap.open(this.groups[name], map))
  }

  /** Opens the map, writes to it, and leaves it open. */
  async fill(name, map = 'stock') {
    const opened = await this.open(name, map)
    await this.until(opened.set('pears', 7))
    return opened
  }

  /** As `name: holders`. */
  async states(name = 'b') {
    await this.run(200)
    const states = await this.until(this.groups[name].states())
    return states.map(({ name, holders }) => `${name}: ${holders.toSorted().join('')}`)
  }

  get losses() {
    return this.warnings.filter(warning => /STATE_|POSSIBLE_LOSS/.test(warning))
  }

  isPending(call) {
    return this.until(Promise.race([call.then(() => false), this.sleep(4_000).then(() => true)]))
  }
}

async function shop(options = {}, optionsOfC = {}, network = {}) {
  const world = new Shop(network, { servers: 3, ...options })
  await world.until(Promise.all([world.spawn('a'), world.spawn('b'), world.spawn('c', optionsOfC)]))
  await world.untilOne(...'abc')
  await world.add('x', { voter: false })
  return world
}

describe('with `servers` and no logs, a map that only one member has opened', () => {
  test.each(['a', 'x'])('has its first write at all servers when %s crashes', async name => {
    const world = await shop()
    await world.fill(name)
    world.crash(name, { isSilent: true })
    expect([(await world.open('b')).get('pears'), world.losses]).toEqual([7, []])
  })

  test.each(['a', 'x'])('outlasts the leave of %s, and a rolling restart without pauses', async name => {
    const world = await shop()
    await world.fill(name)
    await world.leave(name)
    if (name === 'a') await world.until(world.spawn('a'))
    for (const server of 'bca') {
      await world.leave(server)
      await world.until(world.spawn(server))
    }
    expect([(await world.open('b')).get('pears'), world.losses]).toEqual([7, []])
  })

  test('reaches each replacement of a rollout through the standby', async () => {
    const world = await shop()
    await world.fill('a')
    for (const [old, fresh] of ['ad', 'be', 'cf']) {
      await world.until(world.spawn(fresh))
      await world.leave(old)
    }
    expect(await world.states('f')).toEqual(['map stock: def'])
  })

  test("outlasts a client's close, even one that a view change overtakes, until it is dropped", async () => {
    const world = await shop()
    const map = await world.fill('x')
    const leaving = world.leave('c')
    await world.run(20)
    map.close()
    await leaving
    expect(await world.states()).toEqual(['map stock: ab'])
    await world.until(world.groups.x.dropState('map stock'))
    expect([await world.states(), (await world.open('a')).size]).toEqual([[], 0])
  })

  test('is not kept if it has never been written', async () => {
    const world = await shop()
    for (const name of 'ax') (await world.open(name, `of ${name}`)).close()
    await world.open('x', 'until the end')
    await world.leave('x')
    expect(await world.states()).toEqual([])
  })

  test.each([
    ['deleted', {}],
    ['expired', { ttl: 1_000 }],
    ['ephemeral', { ephemeral: true }],
  ])('ends when nobody has it open, and its last entry was %s', async (how, lifetime) => {
    const world = await shop()
    const map = await world.open('x')
    await world.until(map.set('pears', 7, lifetime))
    if (how === 'deleted') await world.until(map.delete('pears'))
    expect(await world.states()).toEqual(['map stock: abcx'])
    await world.leave('x')
    await world.run(1_000)
    expect([await world.states(), (await world.open('a')).size, world.losses]).toEqual([[], 0, []])
  })

  test('stays empty while a client that has it open is cut off', async () => {
    const world = await shop()
    const [atX, atA] = [await world.fill('x'), await world.fill('a')]
    await world.add('y', { voter: false })
    const atY = await world.open('y')
    atA.close()
    world.partition(['x'])
    await world.run(3_000)
    await world.until(atY.delete('pears'))
    atY.close()
    expect(await world.states()).toEqual(['map stock: abc'])
    world.heal()
    await world.run(4_000)
    expect([atX.size, world.losses]).toEqual([0, []])
  })

  test('keeps an entry that a client writes while a server reports the map as empty', async () => {
    const world = await shop()
    await world.add('y', { voter: false })
    const map = await world.fill('x')
    await world.until(map.delete('pears'))
    const { channel } = world.groups[world.groups.a.view.members[0].name].internals.replicas
    const { afterOwn } = channel
    const held = []
    channel.afterOwn = send => held.push(send)
    map.close()
    await world.run(100)
    ;(await world.fill('y')).close()
    await world.run(100)
    channel.afterOwn = afterOwn
    expect(held).toHaveLength(1)
    held[0]()
    expect([await world.states(), (await world.open('b')).get('pears')]).toEqual([['map stock: abc'], 7])
  })
})

describe('a server that is the last to close a map', () => {
  test('ends it at all servers, without a warning', async () => {
    const world = await shop()
    const [atA, atB] = [await world.fill('a'), await world.open('b')]
    atA.close()
    expect(await world.states()).toEqual(['map stock: abc'])
    atB.close()
    expect([await world.states(), (await world.open('c')).size, world.losses]).toEqual([[], 0, []])
  })

  test('may close it in the same moment as another one', async () => {
    const world = await shop()
    for (const map of [await world.fill('a'), await world.open('b')]) map.close()
    expect(await world.states()).toEqual([])
  })

  test('gets an empty one if it opens the map again at once', async () => {
    const world = await shop()
    ;(await world.fill('a')).close()
    const again = await world.open('a')
    await world.until(again.set('plums', 1))
    expect([[...again.keys()], [...(await world.open('b')).keys()], world.losses]).toEqual([['plums'], ['plums'], []])
  })

  test('keeps it if its `open` is aborted', async () => {
    const world = await shop()
    ;(await world.fill('x')).close()
    await world.run(100)
    const abort = new AbortController()
    const opening = ReplicatedMap.open(world.groups.a, 'stock', { signal: abort.signal })
    abort.abort()
    await expect(world.until(opening)).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    expect(await world.states()).toEqual(['map stock: abc'])
  })

  test('does not wait for an absent server, which does not bring the map back', async () => {
    const world = await shop()
    const [first, second] = [await world.fill('a'), await world.fill('a', 'other')]
    world.partition(['c'])
    await world.run(2_000)
    for (const map of [first, second]) map.close()
    await world.run(100)
    expect((await world.open('b')).size).toBe(0)
    world.heal()
    await world.run(4_000)
    expect([await world.states(), (await world.open('c')).size, world.losses]).toEqual([['map stock: abc'], 0, []])
  })

  test('leaves it to a witness, and so at all servers', async () => {
    const world = await shop({}, { witness: true })
    ;(await world.fill('a')).close()
    expect([await world.states(), (await world.open('b')).get('pears')]).toEqual([['map stock: abc'], 7])
  })

  test.each([1, 2, 3, 4, 5, 6])('never splits the copies of those that open it meanwhile, seed %i', async seed => {
    const world = await shop({}, {}, { seed, loss: seed % 2 === 0 ? 0.03 : 0 })
    const problems = []
    const visit = async (name, i) => {
      await world.sleep((seed * 7 + i * 13 + name.charCodeAt(0) * 5) % 11)
      using map = await ReplicatedMap.open(world.groups[name], 'stock')
      if (i % 3 > 0) await map.set(`${name}${i}`, 1)
      if (i % 3 > 0 && !map.has(`${name}${i}`)) problems.push(`${name}${i}`)
    }
    const visits = [...'abcx'].map(async name => {
      for (let i = 0; i < 30; i++) await visit(name, i)
    })
    await world.until(Promise.all([...visits, world.sleep(100).then(() => world.spawn('y', { voter: false }))]))
    const maps = await world.until(
      Promise.all([...'abcx'].map(name => ReplicatedMap.open(world.groups[name], 'stock'))),
    )
    await world.until(maps[0].set('last', 1))
    await world.run(500)
    expect([new Set(maps.map(map => [...map.keys()].join())).size, problems, world.losses]).toEqual([1, [], []])
  })
})

test('with logs, a server keeps only the maps that it has open', async () => {
  const world = new Shop({}, { servers: 3, log: { dir: 'log' } })
  await world.until(Promise.all([...'abc'].map(name => world.spawn(name))))
  await world.fill('a')
  expect(await world.states()).toEqual(['map stock: a'])
})

describe('with `servers` and no logs, the first change of a state machine', () => {
  const openList = (world, name, options = {}) =>
    world.until(world.groups[name].replicate('list', { ...LIST, ...options }))

  test.each(['a', 'x'])('at %s waits, with a reason, until two of three servers have it open', async name => {
    const world = await shop()
    const sending = (await openList(world, name)).send(1)
    if (name === 'x') await openList(world, 'a')
    expect(await world.isPending(sending)).toBe(true)
    expect(world.waits[name]).toMatchObject({ reason: 'state', remedy: expect.stringMatching(/majority.*expendable/) })
    expect(world.waits[name].members.toSorted()).toEqual(['b', 'c'])
    const atB = await openList(world, 'b')
    await world.until(sending)
    world.crash('a')
    await world.until(atB.send(2))
    expect(atB.state).toEqual([1, 2])
  })

  test('is named as the reason of a lock that must not overtake it', async () => {
    const world = await shop()
    await world.until(lock(world.groups.a, 'till', () => {}))
    const sending = (await openList(world, 'a')).send(1)
    const locking = lock(world.groups.a, 'till', () => {})
    expect(await world.isPending(locking)).toBe(true)
    expect(world.waits.a.remedy).toMatch(/state machine list waits until a majority/)
    await openList(world, 'b')
    await world.until(Promise.all([sending, locking]))
  })

  test('needs both servers beside a witness, or the one that runs', async () => {
    const world = await shop({}, { witness: true })
    const sending = (await openList(world, 'a')).send(1)
    expect(await world.isPending(sending)).toBe(true)
    await world.leave('b')
    expect(await world.isPending(sending)).toBe(false)
  })

  test('does not wait if the state is expendable', async () => {
    const world = await shop()
    expect(await world.isPending((await openList(world, 'a', { expendable: true })).send(1))).toBe(false)
  })
})
