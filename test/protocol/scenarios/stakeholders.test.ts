import { json } from 'node:stream/consumers'
import { type JoinOptions, openGroup } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { planReform, reformGroup } from '../../../src/cli/operator/reforming.js'
import { historyText } from '../../../src/cli/operator/reports.js'
import { OperatedWorld } from '../../setup/operated-world.js'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_STATE_DISCARDED')

type Store = 'map' | 'state' | 'messages'

/** Servers without logs, which keep a set of texts in a map, in their `state`, or only as they receive them. */
class Servers extends World {
  /** By name: what the process has, once it has joined and opened its store. */
  readonly read: Record<string, () => string[]> = {}
  readonly committed: string[] = []
  readonly #store: Store
  readonly #writers: Record<string, Promise<(text: string) => Promise<unknown>>> = {}

  constructor(store: Store = 'map', options: JoinOptions = {}) {
    super({ reusesPorts: true }, { servers: 3, ...options })
    this.#store = store
  }

  /** Starts these processes, the oldest first. */
  async boot(names: string, options: JoinOptions = {}): Promise<this> {
    for (const name of names) {
      this.#writers[name] = this.#open(name, options)
      await this.run(500)
    }
    return this
  }

  /** Writes as soon as the store is open, and lets time pass. Returns whether the write is committed by then. */
  async write(name: string, text: string, ms = 3_000): Promise<boolean> {
    const writing = this.#writers[name].then(write => write(text))
    writing.then(
      () => this.committed.push(text),
      () => {},
    )
    await this.run(ms)
    return this.committed.includes(text)
  }

  async restart(names: string): Promise<void> {
    for (const name of names) this.crash(name)
    await this.boot(names)
  }

  /** Heals the network, and returns what each of the three has in the end. */
  async outcome(names = 'abc'): Promise<string[]> {
    this.heal()
    await this.run(10_000)
    return [...names].map(name => this.read[name]().sort().join())
  }

  async #open(name: string, options: JoinOptions) {
    const texts: string[] = []
    const restore = async (chunks: AsyncIterable<Buffer>) => void texts.splice(0, Infinity, ...(await json(chunks)))
    const state =
      this.#store === 'state' && !options.witness ? { snapshot: () => JSON.stringify(texts), restore } : undefined
    delete this.read[name]
    const group = await this.start('orders', this.optionsOf(name, { ...options, state }), openGroup)
    this.groups[name] = group.on('message', message => texts.push(message.text()))
    group.on('waiting', waiting => (this.waits[name] = waiting))
    const map = this.#store === 'map' && !options.witness ? await ReplicatedMap.open(group, 'texts') : undefined
    this.read[name] = () => [...(map?.keys() ?? texts)]
    return (text: string) => map?.set(text, 1) ?? group.send(text, { order: 'total', safe: true })
  }
}

async function running(store: Store, names = 'abc', options: JoinOptions = {}): Promise<Servers> {
  const world = await new Servers(store, options).boot(names)
  expect(await world.write(names[0], 'first')).toBe(true)
  return world
}

describe.each(['map', 'state'] as const)('no committed write to a %s is lost', store => {
  test('if two servers restart behind a partition', async () => {
    const world = await running(store)
    world.partition(['a'])
    await world.restart('bc')
    expect(await world.write('b', 'second')).toBe(false)
    expect(await world.outcome()).toEqual(Array(3).fill('first,second'))
  })

  test('if two servers restart while the third is paused', async () => {
    const world = await running(store)
    world.pause('c', 10_000)
    await world.run(3_000)
    await world.restart('ab')
    expect(await world.write('a', 'second')).toBe(false)
    expect(await world.outcome()).toEqual(Array(3).fill('first,second'))
  })

  test('if a firewall has misled one server, and another one restarts beside it', async () => {
    const world = await running(store)
    world.reject(['c'])
    await world.run(3_000)
    expect(await world.write('a', 'second')).toBe(true)
    world.heal()
    world.reject(['a'])
    await world.restart('b')
    expect(await world.write('c', 'third')).toBe(false)
    expect(await world.outcome()).toEqual(Array(3).fill('first,second,third'))
  })

  test('to the unconfirmed writes of a misled sequencer', async () => {
    const world = await running(store, 'cba')
    world.reject(['c'])
    for (let i = 0; i < 5; i++) await world.write('c', `unconfirmed ${i}`, 1)
    await world.run(3_000)
    expect(await world.write('a', 'second')).toBe(true)
    const reconnect = world.partition(['a'])
    await world.run(3_000)
    reconnect()
    await world.until(new Promise(resolve => world.groups.a.once('excluded', resolve)))
    world.crash('b')
    world.heal()
    await world.boot('b')
    expect(await world.outcome()).toEqual(Array(3).fill('first,second'))
  })

  test('if its only holder is cut off at the moment at which it is admitted', async () => {
    const world = await running(store)
    world.partition(['c'])
    await world.restart('ab')
    await world.write('a', 'second')
    const stop = world.onStep('decide', () => {
      if (world.groups.c.view.members.length !== 1) return
      world.partition(['c'])
      stop()
    })
    world.heal()
    await world.run(15_000)
    expect(await world.outcome()).toEqual(Array(3).fill('first,second'))
  })

  test('if a witness and a restarted server remain beside a paused one', async () => {
    const world = await new Servers(store).boot('a')
    await world.boot('w', { witness: true })
    await world.boot('b')
    await world.restart('a')
    expect(await world.write('b', 'first')).toBe(true)
    world.crash('a')
    await world.run(1_000)
    world.pause('b', 9_000)
    await world.run(3_000)
    await world.boot('a')
    await world.write('a', 'second')
    expect(await world.outcome('ab')).toEqual(Array(2).fill('first,second'))
  })
})

test('a firewall does not make the group give up the only copy of a state machine', async () => {
  const world = new World({}, { servers: 3 })
  await world.until(Promise.all([...'abc'].map(name => world.spawn(name))))
  const open = (name: string) => world.groups[name].replicate('count', { initial: () => 0, apply: n => n + 1 })
  const [b, c] = await world.until(Promise.all([open('b'), open('c')]))
  await world.until(c.send(1))
  b.close()
  await world.run(100)
  world.reject(['c'])
  await world.run(3_000)
  const opening = open('a')
  await world.run(5_000)
  expect(world.waits.a).toMatchObject({ members: ['c'], remedy: expect.stringContaining('acceptLoss') })
  world.heal()
  expect((await world.until(opening)).state).toBe(1)
})

test('once it has begun, the group restarts its servers one at a time, and works with any two', async () => {
  const world = await running('map')
  for (const [name, other] of ['ab', 'bc', 'ca']) {
    await world.leave(name)
    expect(await world.write(other, `without ${name}`, 100)).toBe(true)
    await world.boot(name)
  }
  expect(await world.outcome()).toEqual(Array(3).fill('first,without a,without b,without c'))
})

test('servers without any state continue as soon as all of them are back', async () => {
  const world = await running('messages')
  world.pause('b', 5_500)
  await world.run(3_500)
  for (const name of 'ac') world.crash(name)
  await world.run(3_000)
  await world.boot('ac')
  expect(await world.write('b', 'second')).toBe(true)
  expect(world.check()).toEqual([])
})

describe('a first start with two of three servers', () => {
  test('waits, and does not advise a re-form', async () => {
    const world = await new Servers().boot('ab')
    expect(await world.write('a', 'first')).toBe(false)
    expect(world.waits.a).toMatchObject({ call: 'join', reason: 'members' })
    expect(world.waits.a.remedy).toMatch(/^only 2 of 3 `servers`.*risk of losing.*quorumMin: 2, or lower `servers`/)
    expect(world.waits.a.remedy).not.toContain('reform')
    await world.boot('c')
    expect(world.committed).toEqual(['first'])
  })

  test.each([{ servers: 2 }, { quorumMin: 2 }])('begins after a restart with %j', async remedy => {
    const world = await new Servers().boot('ab')
    for (const name of 'ab') {
      world.crash(name)
      await world.boot(name, remedy)
    }
    expect(await world.write('a', 'first')).toBe(true)
  })

  test('is not completed by a visitor that has accepted the risk', async () => {
    const world = await new Servers('map', { servers: undefined }).boot('a', { servers: 3 })
    await expect(world.member('x', { quorumMin: 1 })).rejects.toThrow('omits that option')
    expect(await world.write('a', 'first')).toBe(false)
  })
})

test('the last of two servers names the option that it has passed', async () => {
  const world = await running('map', 'ab', { servers: 2 })
  await world.leave('b')
  expect(await world.write('a', 'second')).toBe(false)
  expect(world.waits.a.remedy).toContain('fewer than 2 voters (a majority of 2 `servers`)')
})

test('five servers with quorumMin: 3 begin with three', async () => {
  await running('map', 'abc', { servers: 5, quorumMin: 3 })
})

describe.each(['map', 'state'] as const)('a group with a %s that has lost its majority at once', store => {
  test('waits for its last server, and continues after reform()', async () => {
    const world = await running(store)
    for (const name of 'ab') world.crash(name)
    await world.boot('a')
    expect(await world.write('c', 'second')).toBe(false)
    expect(world.waits.c.remedy).toMatch(/^only 2 of 3 `servers`.*call reform\(\)/)
    world.groups.c.reform()
    expect(await world.outcome('ac')).toEqual(Array(2).fill('first,second'))
  })
})

test('`tutti reform` prefers the survivor to a server that has restarted beside it', async () => {
  const world = new OperatedWorld()
  const options = { log: undefined, servers: 3 }
  const [a] = await Promise.all([...'abc'].map(name => world.spawn(name, options)))
  await world.until(a.group.send('kept', { safe: true }))
  await world.run(500)
  for (const name of 'ab') world.crash(name)
  await world.run(2_000)
  const restarting = world.spawn('b', options)
  await world.run(2_000)
  const operator = await world.operator()
  const plan = await world.until(planReform(operator))
  expect([plan.founder.name, historyText(plan.founder), plan.ahead]).toEqual(['c', expect.stringMatching(/^view/), []])
  await world.until(reformGroup(operator, plan))
  await world.until((await restarting).group.send('new', { safe: true }))
})

test('`tutti reform` continues such a group', async () => {
  const world = new OperatedWorld()
  const options = { log: undefined, servers: 3 }
  const [a, , c] = await Promise.all([...'abc'].map(name => world.spawn(name, options)))
  await world.until(a.group.send('kept', { safe: true }))
  await world.run(500)
  for (const name of 'ab') world.crash(name)
  await world.run(2_000)
  const operator = await world.operator()
  await world.until(reformGroup(operator, await world.until(planReform(operator))))
  const b = await world.spawn('b', options)
  await world.until(b.group.send('new', { safe: true }))
  await world.run(100)
  expect(c.texts).toEqual(['kept', 'new'])
})
