import { type Group, type JoinOptions, pack, type Waiting } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { beforeEach, describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { byTier } from '../../tier.js'
import { allowWarnings, guardedLogger } from '../../warnings/warnings.js'

allowWarnings('TUTTI_STATE_LOST')

let sim: Simulation
let warnings: string[]
let waits: Waiting[]
beforeEach(() => {
  sim = new Simulation({ seed: 3 })
  warnings = []
  waits = []
})

function start(name: string, options: JoinOptions = {}) {
  const logger = guardedLogger(({ code }) => warnings.push(`${name} ${code}`))
  return sim.join('shop', { name, logger, waiting: waiting => waits.push(waiting), ...options })
}
const mapAt = (group: Group, name = 'prices') => sim.until(ReplicatedMap.open<unknown>(group, name))
const list = { initial: (): unknown[] => [], apply: (state: unknown[], change: unknown) => void state.push(change) }
const listAt = (group: Group) => sim.until(group.replicate('list', list))
const isPending = async (promise: Promise<unknown>, ms = 5_000) =>
  sim.until(Promise.race([promise.then(() => false), sim.sleep(ms).then(() => true)]), 2 * ms)

/** a alone has the map, and is cut off from b and a third member. */
async function absentHolder() {
  const [third, a, b] = [await start('third'), await start('a'), await start('b')]
  const map = await mapAt(a)
  await sim.until(map.set('tea', 3))
  sim.partition(['a'])
  await sim.runUntil(() => b.view.members.length === 2)
  return { third, a, b, map }
}

test('a change that is delivered while the members rebuild the directory counts once, and in its order', {
  tags: 'slow',
}, async () => {
  const groups = [await start('a'), await start('b'), await start('c')]
  const lists = [await listAt(groups[0]), await listAt(groups[1])]
  // One of them is sent in part when the view changes, so the next view begins with it.
  const lengths = Array.from({ length: 20 }, (_, i) => 100_000 + i)
  const sending = Promise.all(lengths.map(length => lists[1].send('x'.repeat(length))))
  await sim.runUntil(() => lists[0].state.length > 0)
  await sim.until(Promise.all([groups[2].leave(), sending]))
  await sim.run(100)
  for (const { state } of lists) expect(state.map(change => (change as string).length)).toEqual(lengths)
})

describe('a state that the group has closed while a holder is outside', { tags: 'slow' }, () => {
  /** b goes on with the map after a was cut off. */
  async function outdatedHolder({ writes = true, others: count = 0 } = {}) {
    const [third, a, b] = [await start('third'), await start('a'), await start('b')]
    const [stale, map] = [await mapAt(a), await mapAt(b)]
    const others: ReplicatedMap<unknown>[] = []
    for (let i = 0; i < count; i++) others.push(await mapAt(a, `room ${i}`).then(() => mapAt(b, `room ${i}`)))
    for (const each of [map, ...others]) await sim.until(each.set('tea', 3))
    sim.partition(['a'])
    await sim.runUntil(() => b.view.members.length === 2)
    if (writes) for (const each of [map, ...others]) await sim.until(each.set('jam', 4))
    return { third, b, stale, map, others }
  }

  async function givenUp() {
    const members = await outdatedHolder()
    members.map.close()
    await sim.run(61_000)
    return members
  }

  test('waits for an outdated holder for a minute, says so, and begins afresh', async () => {
    const { b, map } = await outdatedHolder()
    map.close()
    const opening = ReplicatedMap.open(b, 'prices')
    expect(await isPending(opening, 59_000)).toBe(true)
    expect(waits.findLast(({ reason }) => reason === 'state')?.remedy).toMatch(/outdated copy at a.* 60 s/)
    expect((await sim.until(opening, 2_000)).size).toBe(0)
  })

  test('ends at once if that holder has been away for long', async () => {
    const { b, map } = await outdatedHolder()
    await sim.run(61_000)
    map.close()
    await sim.run(100)
    expect(await sim.until(b.states())).toEqual([])
  })

  test('ends although the members that saw it close have left', async () => {
    const { third, b, map } = await outdatedHolder()
    map.close()
    const c = await start('c')
    await sim.until(Promise.all([third.leave(), b.leave()]))
    await sim.run(61_000)
    expect(await sim.until(c.states())).toEqual([])
  })

  test('ends although it is closed and opened again at any time during a view change', async () => {
    const { b, others } = await outdatedHolder({ others: 40 })
    await sim.run(61_000)
    const c = await start('c')
    const reopened: Promise<ReplicatedMap<unknown>>[] = []
    const reopen = () => {
      others[reopened.length].close()
      reopened.push(ReplicatedMap.open(b, `room ${reopened.length}`))
    }
    void c.leave()
    while (reopened.length < others.length) {
      reopen()
      await sim.run(0.2)
    }
    expect((await sim.until(Promise.all(reopened), 1_000)).map(({ size }) => size)).toEqual(others.map(() => 0))
  })

  test('still waits for a holder with the current copy', async () => {
    const { b, map } = await outdatedHolder({ writes: false })
    map.close()
    expect(await isPending(ReplicatedMap.open(b, 'prices'), 65_000)).toBe(true)
  })

  test('still waits for an outdated holder if the last current one has died', async () => {
    const { third, map } = await outdatedHolder()
    await start('c')
    const kept = await start('d')
    await mapAt(kept)
    map.close()
    await sim.run(100)
    sim.crash('d')
    expect(await isPending(ReplicatedMap.open(third, 'prices'), 65_000)).toBe(true)
  })

  test('gives a holder that returns too late the new state, and its own copy in an event', async () => {
    const { b, stale } = await givenUp()
    const discarded: unknown[] = []
    stale.on('discarded', copy => discarded.push(...copy))
    await sim.until((await mapAt(b)).set('ham', 5))
    sim.heal()
    await sim.runUntil(() => stale.has('ham'))
    expect([discarded, [...stale]]).toEqual([[['tea', 3]], [['ham', 5]]])
  })

  test('continues from the copy of that holder, with a warning, if there is no new state', async () => {
    const { b } = await givenUp()
    sim.heal()
    await sim.runUntil(() => b.view.members.length === 3)
    expect([[...(await mapAt(b))], warnings]).toEqual([[['tea', 3]], ['a TUTTI_STATE_LOST']])
  })
})

describe('a state whose only holder is outside the group', () => {
  test('waits for it, names it, and continues with its copy', { tags: 'slow' }, async () => {
    const { b } = await absentHolder()
    const opening = ReplicatedMap.open(b, 'prices')
    expect(await isPending(opening)).toBe(true)
    expect(waits).toContainEqual(expect.objectContaining({ reason: 'state', members: ['a'] }))
    expect(await sim.until(b.states())).toEqual([
      { name: 'map prices', version: 1, holders: [], opening: ['b'], awaited: ['a'] },
    ])
    sim.heal()
    expect([...(await sim.until(opening))]).toEqual([['tea', 3]])
    expect(warnings).toEqual([])
  })

  test('is known to members that never met the holder', async () => {
    const { third, b } = await absentHolder()
    const c = await start('c')
    await sim.until(Promise.all([third.leave(), b.leave()]))
    expect(await isPending(ReplicatedMap.open(c, 'prices'))).toBe(true)
  })

  test('begins afresh, with a warning, once the host refuses the port of the holder', { tags: 'slow' }, async () => {
    const { b } = await absentHolder()
    sim.crash('a')
    sim.heal()
    expect((await mapAt(b)).size).toBe(0)
    expect(warnings).toEqual(['b TUTTI_STATE_LOST'])
  })

  test('begins afresh when the operator accepts the loss, and the holder gets its copy in an event', {
    tags: 'slow',
  }, async () => {
    const { b, map } = await absentHolder()
    const discarded: unknown[] = []
    map.on('discarded', copy => discarded.push(...copy))
    await sim.until(b.acceptLoss('map prices'))
    await sim.until((await mapAt(b)).set('jam', 4))
    sim.heal()
    await sim.runUntil(() => map.has('jam'))
    expect([discarded, [...map]]).toEqual([[['tea', 3]], [['jam', 4]]])
  })

  test('yields to the returning copy as long as it has no change of its own', async () => {
    const { b } = await absentHolder()
    await sim.until(b.acceptLoss('map prices'))
    const map = await mapAt(b)
    sim.heal()
    await sim.run(10_000)
    expect([...map]).toEqual([['tea', 3]])
  })

  test('begins afresh at once if it is expendable', { tags: 'slow' }, async () => {
    const [, a, b] = [await start('third'), await start('a'), await start('b')]
    await sim.until((await listAt(a)).send(1))
    sim.crash('a', { isSilent: true })
    const replica = await sim.until(b.replicate('list', { ...list, expendable: true }))
    expect([replica.state, warnings]).toEqual([[], []])
  })

  test('lets a signal end the wait of open, and can be opened again', { tags: 'slow' }, async () => {
    const { b } = await absentHolder()
    const stop = new AbortController()
    sim.at(sim.nowMs + 1_000, () => stop.abort())
    await expect(sim.until(ReplicatedMap.open(b, 'prices', { signal: stop.signal }))).rejects.toMatchObject({
      name: 'AbortError',
    })
    sim.heal()
    expect((await mapAt(b)).size).toBe(1)
  })

  test('does not continue from an older copy, and withdraws a write whose signal aborts', {
    tags: 'slow',
  }, async () => {
    const [, a, b] = [await start('third'), await start('a'), await start('b')]
    const [atA, atB] = [await listAt(a), await listAt(b)]
    sim.partition(['b'])
    await sim.until(atA.send('a'))
    sim.heal()
    sim.partition(['a'])
    await sim.run(6_000)
    const stop = new AbortController()
    const [withdrawn, sent] = [atB.send('never', { signal: stop.signal }), atB.send('b')]
    expect(await isPending(sent)).toBe(true)
    stop.abort()
    await expect(withdrawn).rejects.toMatchObject({ name: 'AbortError' })
    sim.heal()
    await sim.until(sent)
    expect(atB.state).toEqual(['a', 'b'])
  })
})

test.each(byTier([0], [-20, -10, -5, 0, 5, 10]))(
  'a joiner gets the state if it starts %i ms after all members have begun to leave',
  async offsetMs => {
    const groups = [await start('a'), await start('b')]
    const [map] = [await mapAt(groups[0]), await mapAt(groups[1])]
    await sim.until(map.set('tea', 3))
    const left = sim.sleep(50).then(() => Promise.all(groups.map(group => group.leave())))
    await sim.run(50 + offsetMs)
    expect([[...(await mapAt(await start('c')))], warnings]).toEqual([[['tea', 3]], []])
    await sim.until(left)
  },
)

describe('a state whose last holder has gone', () => {
  /** Only a has the map. Once it has gone, so does b, and only members that never met a remain. */
  async function abandoned(end: (a: Group, map: ReplicatedMap<unknown>) => unknown) {
    const [a, b] = [await start('a'), await start('b'), await start('third')]
    const map = await mapAt(a)
    await sim.until(map.set('tea', 3))
    await sim.until(Promise.resolve(end(a, map)))
    await sim.run(3_000)
    const c = await start('c')
    await sim.until(b.leave())
    return c
  }

  test.each([
    ['left', (a: Group) => a.leave()],
    ['died', () => sim.crash('a')],
  ])('opens with one warning, however long ago it has %s', async (_, end) => {
    const c = await abandoned(end)
    const map = await mapAt(c)
    map.close()
    await sim.run(100)
    expect([(await mapAt(c)).size, warnings]).toEqual([0, ['c TUTTI_STATE_LOST']])
  })

  test('opens without a warning if that holder had closed it', { tags: 'slow' }, async () => {
    await mapAt(await abandoned((_, map) => map.close()))
    expect(warnings).toEqual([])
  })
})

const serve = async (name: string) => {
  const group = await start(name, { servers: 3 })
  const map = await ReplicatedMap.open(group, 'prices')
  await map.set(name, 'up')
  return { group, map }
}

test.each([
  ['at once', 0, 0],
  ['one by one', 3_000, 0],
  ['if the first one hears it only after founding the group', 3_000, 1_000],
])('a client keeps its map through a restart of all servers, %s', async (_, gapMs, unheardMs) => {
  const servers = await sim.until(Promise.all(['a', 'b', 'c'].map(serve)))
  const own = await mapAt(await start('client', { voter: false }))
  await sim.until(own.set('tea', 3))
  await sim.until(Promise.all(servers.map(({ group }) => group.leave())))
  await sim.run(5_000)
  if (unheardMs > 0) void sim.sleep(unheardMs).then(sim.cut('client', 'a'))
  const restarted = await sim.until(
    Promise.all([serve('a'), ...['b', 'c'].map(name => sim.sleep(gapMs).then(() => serve(name)))]),
  )
  await sim.run(2_000)
  expect([...restarted.map(({ map }) => map.get('tea')), own.get('tea')]).toEqual([3, 3, 3, 3])
})

test.each([0, 100, 200, 300, 400, 500])(
  'a client keeps its map if the servers restart just after it has heard one: phase %i ms',
  { tags: 'slow' },
  async phaseMs => {
    // The client cannot know whether the servers have committed more while it was cut off.
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    await sim.until(Promise.all(['a', 'b', 'c'].map(serve)))
    const own = await mapAt(await start('client', { voter: false }))
    await sim.until(own.set('tea', 3))
    sim.partition(['a'], ['b'])
    await sim.run(7_000 + phaseMs)
    for (const name of 'abc') sim.crash(name)
    sim.heal()
    const restarted = await sim.until(Promise.all(['a', 'b', 'c'].map(serve)))
    await sim.run(2_000)
    expect([...restarted.map(({ map }) => map.get('tea')), own.get('tea')]).toEqual([3, 3, 3, 3])
  },
)

test('a founder stops waiting for a former member that never arrives', async () => {
  const first = await start('a')
  const own = await mapAt(await start('client', { voter: false }))
  await sim.until(own.set('tea', 3))
  await sim.until(first.leave())
  await sim.run(5_000)
  const founder = await start('a')
  sim.partition(['client'])
  let map: ReplicatedMap<unknown> | undefined
  void ReplicatedMap.open(founder, 'prices').then(opened => {
    map = opened
  })
  await sim.run(500)
  expect(map).toBeUndefined()
  await sim.run(1_500)
  expect(map?.size).toBe(0)
})

describe('two groups that merge', () => {
  async function apart() {
    sim.partition(['b'])
    const groups = [await start('a'), await start('b')]
    return { groups, maps: [await mapAt(groups[0]), await mapAt(groups[1])] }
  }
  const merge = () => {
    sim.heal()
    return sim.run(5_000)
  }

  test('keep each state that only one of them has changed, and its version', { tags: 'slow' }, async () => {
    const { groups, maps } = await apart()
    const lists = [await listAt(groups[0]), await listAt(groups[1])]
    await sim.until(Promise.all([maps[0].set('tea', 3), lists[1].send(1), lists[1].send(2)]))
    await merge()
    expect([maps.map(map => map.get('tea')), lists.map(({ state }) => state.length)]).toEqual([
      [3, 3],
      [2, 2],
    ])
    expect((await sim.until(groups[0].states())).map(({ version }) => version)).toEqual([2, 1])
    expect(warnings).toEqual([])
  })

  test('warn at the member that loses its copy if both have changed it', async () => {
    allowWarnings('TUTTI_STATE_DISCARDED')
    const { maps } = await apart()
    await sim.until(Promise.all([maps[0].set('owner', 'a'), maps[1].set('owner', 'b')]))
    await merge()
    expect([...maps[0]]).toEqual([...maps[1]])
    expect(warnings).toEqual([`${maps[0].get('owner') === 'a' ? 'b' : 'a'} TUTTI_STATE_DISCARDED`])
  })

  test('remember the run-once keys of both', { tags: 'slow' }, async () => {
    const { groups } = await apart()
    await sim.until(Promise.all(groups.map((group, i) => runOnce(group, `job ${i}`))))
    await merge()
    expect(await sim.until(Promise.all(groups.map((group, i) => runOnce(group, `job ${1 - i}`))))).toEqual([
      false,
      false,
    ])
  })
})

describe('the tables of locks and run-once keys', () => {
  test('are kept by members that never used them, so nobody waits for a dead host', { tags: 'slow' }, async () => {
    const [a, b] = [await start('a'), await start('b'), await start('c')]
    expect(await sim.until(runOnce(a, 'invoices'))).toBe(true)
    await sim.until(new Promise(held => void lock(a, 'printer', () => new Promise(() => held(true)))))
    sim.crash('a', { isSilent: true })
    expect(await sim.until(runOnce(b, 'invoices'))).toBe(false)
    expect(await sim.until(lock(b, 'printer', () => 'granted'))).toBe('granted')
  })

  test('reach a joiner before it votes', async () => {
    const a = await start('a')
    await sim.until(runOnce(a, 'invoices'))
    const joining = start('b')
    await sim.runUntil(() => a.view.members.length === 2)
    expect(a.view.members.map(({ voter }) => voter)).toEqual([true, false])
    await joining
    expect((await sim.until(a.states()))[0].holders).toEqual(['a', 'b'])
  })
})

describe('writes', () => {
  test.each([true, false])(
    'count once and in their order across view changes (safe: %s)',
    { tags: 'slow' },
    async safe => {
      const a = await start('a')
      const [atA, atB] = [await listAt(a), await listAt(await start('b'))]
      let isChurning = true
      const churn = async () => {
        for (const name of ['c', 'd', 'e']) await (await start(name)).leave()
        isChurning = false
      }
      const sends = [churn()]
      while (isChurning) {
        sends.push(atB.send(sends.length, { safe }))
        await sim.run(0.2)
      }
      await sim.until(Promise.all(sends))
      await sim.run(100)
      expect(atA.state).toEqual(sends.slice(1).map((_, i) => i + 1))
    },
  )

  test('are not confirmed by fewer voters than quorumMin', async () => {
    const [a] = await Promise.all(['a', 'b'].map(name => start(name, { quorumMin: 2, expect: 2 })))
    const map = await mapAt(a)
    await sim.run(2_000)
    const written = map.set('tea', 3)
    sim.crash('b')
    const later = sim.sleep(3_000).then(() => map.set('jam', 4))
    expect(await isPending(Promise.any([written, later]))).toBe(true)
    await start('b', { quorumMin: 2 })
    await sim.until(later)
    expect(map.get('jam')).toBe(4)
  })

  test('and snapshots fit a small message limit', async () => {
    const map = await mapAt(await start('a', { limits: { messageBytesMax: 80 } }))
    await sim.until(Promise.all(Array.from({ length: 50 }, (_, i) => map.set(`k${i}`, i))))
    await expect(map.set('long', 'x'.repeat(80))).rejects.toMatchObject({ code: 'ERR_TUTTI_MESSAGE_SIZE' })
    expect([...(await mapAt(await start('b')))]).toEqual([...map])
  })
})

describe('a copy', () => {
  test('reaches a member that is opening it before its last holder leaves, however long that takes', {
    tags: 'slow',
  }, async () => {
    const old = await start('old')
    const map = await mapAt(old)
    await sim.until(Promise.all(Array.from({ length: 300 }, (_, i) => map.set(`cart ${i}`, 'x'.repeat(10_000)))))
    const opening = ReplicatedMap.open(await start('new'), 'prices')
    await sim.run(2)
    sim.impair({ delayMs: [100, 100] })
    await sim.until(old.leave())
    expect((await sim.until(opening)).size).toBe(300)
  })

  test('holds its last holder back for longer than unsent messages would', { tags: 'slow' }, async () => {
    const old = await start('old')
    // Empty parts take turns of the event loop, during which no message holds the leaver back.
    const snapshot = (state: unknown[]) => [...Array(2_000).fill(new Uint8Array()), pack(state)]
    await sim.until((await sim.until(old.replicate('list', { ...list, snapshot }))).send('x'.repeat(3_000_000)))
    const opening = (await start('new')).replicate('list', list)
    await sim.run(2)
    sim.impair({ delayMs: [250, 250] }, { from: 'new', to: 'old' })
    await sim.until(old.leave())
    expect((await sim.until(opening)).state).toHaveLength(1)
  })

  test('is not ended by a second close of an earlier one', async () => {
    const a = await start('a')
    const old = await listAt(a)
    old.close()
    const reopened = await listAt(a)
    old.close()
    await sim.until(reopened.send(1))
    expect(reopened.state).toEqual([1])
  })

  test('leaves nothing in the directory when its last holder closes it', async () => {
    const [a, b] = [await start('a'), await start('b')]
    const replica = await listAt(a)
    await sim.until(replica.send(1))
    replica.close()
    await sim.run(100)
    expect(await sim.until(b.states())).toEqual([])
  })

  test('is at the witness when its first write is confirmed', { tags: 'slow' }, async () => {
    const [, a, b] = await Promise.all([start('witness', { witness: true }), start('a'), start('b')])
    const write = async () => {
      await (await ReplicatedMap.open(a, 'prices')).set('tea', 3)
      sim.crash('a')
    }
    await sim.until(write())
    expect((await mapAt(b)).get('tea')).toBe(3)
  })

  test('outlives all servers at a witness, until it is dropped', { tags: 'slow' }, async () => {
    const [, a] = await Promise.all([start('witness', { witness: true }), start('a')])
    await sim.until((await mapAt(a)).set('tea', 3))
    await sim.until(a.leave())
    const b = await start('b')
    const map = await mapAt(b)
    expect(map.get('tea')).toBe(3)
    await expect(sim.until(b.dropState('map prices'))).rejects.toThrow('is open at b')
    map.close()
    await sim.until(b.dropState('map prices'))
    expect((await mapAt(b)).size).toBe(0)
  })
})

describe('a state in a log', () => {
  const logged = { log: { dir: 'log' } }
  const restart = () => {
    sim.crash('a')
    return start('a', logged)
  }

  test.each([true, false])('is listed while nobody has it open, and stays dropped (checkpoints: %s)', async isSaved => {
    let a = await start('a', logged)
    await sim.until((await listAt(a)).send(1))
    if (isSaved) await sim.until(a.checkpoint())
    a = await restart()
    expect(await sim.until(a.states())).toMatchObject([{ name: 'list', holders: [] }])
    await expect(sim.until(a.dropState('lists'))).rejects.toThrow("it has 'list'")
    await sim.until(a.dropState('list'))
    if (isSaved) await sim.until(a.checkpoint())
    a = await restart()
    expect(await sim.until(a.states())).toEqual([])
    expect((await listAt(a)).state).toEqual([])
  })

  test('opens with a warning after a change that made apply throw, and keeps its partial effect', async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    const apply = (state: unknown[], change: unknown) => {
      state.push(change)
      if (change === 'bad') throw new Error('no good')
      return state
    }
    const a = await start('a', logged)
    a.on('error', () => {})
    const replica = await sim.until(a.replicate('list', { ...list, apply }))
    await sim.until(Promise.all([expect(replica.send('bad')).rejects.toThrow('no good'), replica.send('good')]))
    const again = await sim.until((await restart()).replicate('list', { ...list, apply }))
    expect([again.state, warnings]).toEqual([['bad', 'good'], ['a TUTTI_BAD_CHANGE']])
  })
})

test('after a restart of the servers, a lock does not wait for a host that a client knows to be outdated', {
  tags: 'slow',
}, async () => {
  const [b, c, a] = [await start('b'), await start('c'), await start('a')]
  const client = await start('client', { voter: false })
  await sim.until((await mapAt(client)).set('tea', 3))
  await sim.until(lock(a, 'job', () => {}))
  sim.partition(['a'])
  await sim.runUntil(() => client.view.members.length === 3)
  await sim.until(lock(b, 'job', () => {}))
  for (const { self } of [b, c]) sim.crash(self.name)
  const restarted = await start('b')
  await sim.runUntil(() => restarted.view.members.length === 2)
  expect(await isPending(lock(restarted, 'job', () => {}))).toBe(false)
})

test.each([0, 1])('the last holder, at rank %i, hands a state over whose request is still on its way', async rank => {
  const groups = [await start('a'), await start('b')]
  const [holder, opener] = [groups[rank], groups[1 - rank]]
  await sim.until((await listAt(holder)).send('kept'))
  await sim.run(500)
  sim.impair({ delayMs: [100, 100] }, { to: holder.self.name })
  const opening = opener.replicate('list', list)
  await sim.run(20)
  await sim.until(holder.leave())
  expect([(await sim.until(opening)).state, warnings]).toEqual([['kept'], []])
})
