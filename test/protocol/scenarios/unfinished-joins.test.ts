import { text } from 'node:stream/consumers'
import type { Group, GroupState, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

/** What can happen between a joiner's first view and the moment at which its `join` resolves. */

/** A member whose `join` may still be pending. */
interface Joiner {
  /** Set when `join` resolves. */
  group?: Group
  readonly texts: string[]
}

function start(sim: Simulation, name: string, options: JoinOptions = {}): Joiner {
  const joiner: Joiner = { texts: [] }
  void sim.launch(name, 'shop', { ...options, name, waiting() {} }).then(group => {
    joiner.group = group.on('message', message => joiner.texts.push(message.text().trim()))
  })
  return joiner
}

const join = async (sim: Simulation, name: string, options: JoinOptions = {}): Promise<Group> =>
  (await sim.join('shop', { ...options, name, waiting() {} })).on('message', () => {})

/** The members of a view, with those that have no vote in parentheses. */
const viewOf = ({ view }: Group): string =>
  view.members.map(({ name, voter }) => (voter ? name : `(${name})`)).join(' ')

/** Resolves when a member sends that control message. */
function step(sim: Simulation, message: string, sender: string): Promise<void> {
  return new Promise(resolve => {
    const unwatch = sim.onStep(message, name => {
      if (name !== sender) return
      unwatch()
      resolve()
    })
  })
}

/** An application's state that is one text. */
const stateOf = (value: string): GroupState & { value: string } => ({
  value,
  snapshot() {
    return this.value
  },
  async restore(chunks) {
    this.value = await text(chunks)
  },
})

const SEEDS = [1, 2, 3]

test.each(SEEDS)('a joiner founds a group if its own has excluded it and has ended (%i)', async seed => {
  const sim = new Simulation({ seed })
  // The snapshot never comes, so the joiner stays without a vote.
  const a = await join(sim, 'a', { state: { ...stateOf('a'), snapshot: () => new Promise(() => {}) } })
  const { lineage } = a.view
  const j = start(sim, 'j', { state: stateOf('j') })
  await sim.run(1_000)
  expect(viewOf(a)).toBe('a (j)')

  // The joiner still hears a, and so learns of its exclusion.
  sim.cut('j', 'a')
  await sim.runUntil(() => viewOf(a) === 'a')
  await sim.run(500)
  sim.crash('a')
  expect(j.group).toBeUndefined()

  await sim.runUntil(() => j.group !== undefined)
  expect(j.group!.stats().exclusions).toBe(1)
  expect(viewOf(j.group!)).toBe('j')
  expect(j.group!.view.lineage).not.toBe(lineage)
})

test.each(SEEDS)(
  'a joiner without the state outlasts the last messages of a lineage that ends (%i)',
  { tags: 'slow' },
  async seed => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const sim = new Simulation({ seed })
    sim.partition(['a', 'j'])
    const b = await join(sim, 'b', { state: stateOf('b') })
    await join(sim, 'c', { state: stateOf('c') })
    await sim.until(ReplicatedMap.open(b, 'prices').then(prices => prices.set('tea', 3)))
    const a = await join(sim, 'a', { state: { ...stateOf('a'), snapshot: () => new Promise(() => {}) } })
    const state = stateOf('j')
    const j = start(sim, 'j', { state })
    await sim.runUntil(() => viewOf(a) === 'a (j)')

    // Some of these become safe only with the decision to merge.
    sim.heal()
    while (viewOf(a) === 'a (j)') {
      a.send('last', { safe: true }).catch(() => {})
      await sim.run(0.5)
    }
    await sim.runUntil(() => j.group !== undefined)
    expect([j.group!.view.lineage, state.value]).toEqual([b.view.lineage, 'b'])
  },
)

test.each(SEEDS)('a joiner that enters its group twice receives nothing from before the gap (%i)', async seed => {
  const sim = new Simulation({ seed })
  const a = await join(sim, 'a')
  const b = await join(sim, 'b')
  // In a group with a state, a joiner's vote needs its own report too, which is cut off.
  await sim.until(ReplicatedMap.open(a, 'prices'))
  const j = start(sim, 'j')
  await sim.runUntil(() => viewOf(a) === 'a b (j)')
  sim.cut('j', 'a')
  sim.cut('j', 'b')
  const early = 100
  for (let i = 0; i < early; i++) void a.send('before')
  await sim.run(200)
  expect(viewOf(a)).toBe('a b (j)')
  const { incarnation } = a.view.members[2]

  // The joiner does not learn of its exclusion. It gives the view up, and requests to join as the same incarnation.
  sim.partition(['j'])
  await sim.until(step(sim, 'join', 'j'))
  expect(viewOf(a)).toBe('a b')
  await sim.until(a.send('in the gap'))
  expect(j.group).toBeUndefined()
  sim.heal()

  await sim.runUntil(() => j.group !== undefined && viewOf(b) === 'a b j')
  expect(j.group!.self.incarnation).toBe(incarnation)
  expect(j.group!.stats().messagesIn).toBeGreaterThanOrEqual(early)
  await sim.until(a.send('after'))
  await sim.run(1_000)
  expect(j.texts).toEqual(['after'])
})

test.each(SEEDS)('a last survivor that is leaving hands its state to joiners first (%i)', async seed => {
  const sim = new Simulation({ seed })
  await join(sim, 'a', { state: stateOf('stock') })
  // A snapshot takes longer than the agreement on a view without b would.
  const slowState = { ...stateOf(''), snapshot: (): Promise<string> => sim.sleep(500).then(() => slowState.value) }
  const b = await join(sim, 'b', { state: slowState })
  await sim.run(1_000)
  sim.crash('a')
  await sim.runUntil(() => !b.hasQuorum)
  const leaving = b.leave()

  // b continues alone, and stays while it resends that decision. It admits a joiner that asks meanwhile.
  await sim.runUntil(() => viewOf(b) === 'b')
  const state = stateOf('empty')
  const j = start(sim, 'j', { state })
  await sim.runUntil(() => viewOf(b) === 'b (j)')

  await sim.until(leaving)
  await sim.runUntil(() => j.group !== undefined && viewOf(j.group) === 'j')
  expect(state.value).toBe('stock')
})

test.each(SEEDS)('a last survivor that is leaving hands its replicated states to joiners first (%i)', async seed => {
  const sim = new Simulation({ seed })
  await join(sim, 'a')
  const b = await join(sim, 'b')
  const prices = await sim.until(ReplicatedMap.open(b, 'prices'))
  await sim.until(prices.set('tea', 3))
  await sim.run(1_000)
  sim.crash('a')
  await sim.runUntil(() => !b.hasQuorum)
  const leaving = b.leave()

  await sim.runUntil(() => viewOf(b) === 'b')
  const opening = sim.launch('j', 'shop', { name: 'j', waiting() {} }).then(j => ReplicatedMap.open(j, 'prices'))
  await sim.runUntil(() => viewOf(b) === 'b (j)')

  await sim.until(leaving)
  expect((await sim.until(opening)).get('tea')).toBe(3)
})

test.each(SEEDS)(
  'the last voter hands its replicated states to a joiner that it has just admitted (%i)',
  async seed => {
    const sim = new Simulation({ seed })
    const a = await join(sim, 'a')
    await sim.until((await sim.until(ReplicatedMap.open(a, 'prices'))).set('tea', 3))
    const opening = sim.launch('j', 'shop', { name: 'j', waiting() {} }).then(async j => {
      await sim.sleep(100)
      return ReplicatedMap.open(j, 'prices')
    })
    await sim.until(new Promise(resolve => a.on('view', () => viewOf(a) === 'a (j)' && resolve(a.leave()))))
    expect((await sim.until(opening)).get('tea')).toBe(3)
  },
)

test.each(SEEDS)(
  'a message to a joiner outlasts the member that sends it the state (%i)',
  { tags: 'slow' },
  async seed => {
    const sim = new Simulation({ seed })
    const groups: Group[] = []
    let provider: string | undefined
    // The first snapshot for j never ends.
    const stateOf = (name: string): GroupState => ({
      snapshot() {
        if (groups.length === 3 && provider === undefined) {
          provider = name
          return new Promise(() => {})
        }
        return Buffer.from('state')
      },
      restore: async parts => void (await text(parts)),
    })
    for (const name of ['a', 'b', 'c']) groups.push(await join(sim, name, { state: stateOf(name) }))
    const joining = sim.launch('j', 'shop', { name: 'j', state: stateOf('j'), waiting() {} })
    await sim.runUntil(() => provider !== undefined)
    await sim.run(100)
    await sim.until(groups.find(({ self }) => self.name !== provider)!.tell('j', 'hello'))
    await sim.run(100)
    sim.crash(provider!)

    const events: string[] = []
    ;(await sim.until(joining)).on('view', () => events.push('view')).on('told', told => events.push(told.text()))
    await sim.run(100)
    expect(events.slice(0, 2)).toEqual(['view', 'hello'])
    expect(sim.check()).toEqual([])
  },
)

test.each(SEEDS)(
  'a joiner gets its vote although a backlog waits behind a closed window (%i)',
  { tags: 'slow' },
  async seed => {
    const sim = new Simulation({ seed })
    const limits = { windowBytesMax: 16_384 }
    const a = await join(sim, 'a', { limits })
    const b = await sim.join('shop', { name: 'b', limits })
    await sim.until(ReplicatedMap.open(a, 'prices'))

    // Nothing reads at b, so the window closes with a backlog of many windows behind it.
    const backlog = Array.from({ length: 500 }, (_, i) => `${i}`)
    let accepted = 0
    for (const each of backlog) void a.send(each.padEnd(1_000)).then(() => accepted++)
    await sim.run(1_000)

    // The report of a for the view with the joiner overtakes that backlog.
    const j = start(sim, 'j', { limits })
    await sim.run(1_000)
    expect(viewOf(a)).toBe('a b j')
    expect(j.group).toBeDefined()
    const waiting = backlog.slice(accepted)
    expect(waiting.length * 1_000).toBeGreaterThan(10 * limits.windowBytesMax)

    b.on('message', () => {})
    await sim.runUntil(() => accepted === backlog.length)
    await sim.run(1_000)
    expect(j.texts.slice(-waiting.length)).toEqual(waiting)
    expect(sim.check()).toEqual([])
  },
)

test('a late answer to a repeated invitation causes no further view', { tags: 'slow' }, async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const sim = new Simulation({ seed })
    const a = await join(sim, 'a')
    for (const name of ['b', 'c']) await join(sim, name)
    const views: string[] = []
    a.on('view', () => views.push(viewOf(a)))
    start(sim, 'j')

    // The decision takes so long that j asks again. It answers that invitation when it is a member already.
    await sim.until(step(sim, 'accept', 'a').then(() => ['b', 'c'].map(name => sim.pause(name, 150))))
    void step(sim, 'invite', 'a').then(() => sim.pause('j', 200))
    await sim.run(1_500)
    expect(views.filter(view => view === 'a b c j')).toHaveLength(1)
  }
})

test('a server that is cut off while it receives the log returns, and is not told to re-form', {
  tags: 'slow',
}, async () => {
  const world = new World(
    { bytesPerMs: 1_000 },
    { servers: 3, confirm: 'majority', failureTimeoutMs: 3_000, log: { dir: 'log' } },
  )
  await world.until(Promise.all([...'abc'].map(name => world.spawn(name))))
  const map = await world.until(ReplicatedMap.open(world.groups.a, 'photos'))
  for (let i = 0; i < 30; i++) await world.until(map.set(`${i}`, Buffer.alloc(40_000)))
  await world.leave('c')
  await world.untilOne('a', 'b')
  const remedies: string[] = []
  const joining = world.spawn('c', { log: { dir: 'empty' }, waiting: ({ remedy }) => void remedies.push(remedy) })
  await world.runUntil(() => world.groups.a.view.members.length === 3)
  await world.run(500)
  world.partition(['c'])
  await world.run(10_000)
  expect(remedies.join()).toContain('before it had received the whole log')
  expect(remedies.join()).not.toContain('reform')
  world.heal()
  expect((await world.until(ReplicatedMap.open(joining, 'photos'))).size).toBe(30)
})
