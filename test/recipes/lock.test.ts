import type { Group } from 'tutti'
import { type Lease, type LockOptions, lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf, newWorld } from '../setup/world.js'
import { SOAK } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

/** Notes the holders of one lock. A holder ends when its signal aborts or its work is done. */
class Holders {
  readonly names: string[] = []
  readonly tokens: bigint[] = []
  readonly now = new Set<string>()
  /** Leases that began while another one had not ended. */
  readonly overlaps: string[] = []
  readonly #sim: Simulation

  constructor(sim: Simulation) {
    this.#sim = sim
  }

  /** Holds the lock for so long, or until the lease ends. */
  async hold(group: Group, ms: number, options?: LockOptions): Promise<string> {
    const { name } = group.self
    await lock(group, 'printer', lease => this.work(name, ms, lease), options)
    return name
  }

  async work(name: string, ms: number, { signal, token }: Lease): Promise<void> {
    expect(signal.aborted).toBe(false)
    if (this.now.size > 0) this.overlaps.push(`${name} beside ${[...this.now]} at ${this.#sim.nowMs}`)
    this.names.push(name)
    this.tokens.push(token)
    this.now.add(name)
    const end = () => this.now.delete(name)
    signal.addEventListener('abort', end)
    await Promise.race([this.#sim.sleep(ms), new Promise(resolve => signal.addEventListener('abort', resolve))])
    end()
  }

  get areTokensRising(): boolean {
    return this.tokens.every((token, i) => i === 0 || token > this.tokens[i - 1])
  }
}

const FOREVER = 1e9

async function open(...names: string[]) {
  const sim = newWorld()
  const groups = await membersOf(sim, names)
  await sim.run(500)
  return { sim, groups, holders: new Holders(sim) }
}

describe('a lock', { tags: 'slow' }, () => {
  test('has one holder at a time, in the order of the calls, and returns the result of the function', async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c')
    // The first call of each member waits for the state of the others.
    await sim.until(Promise.all(groups.map(group => lock(group, 'another', () => {}))))
    const calls: Promise<string>[] = []
    for (let i = 0; i < 60; i++) {
      calls.push(holders.hold(groups[i % 3], i % 4))
      await sim.run(1)
    }
    const names = await sim.until(Promise.all(calls))
    expect(holders.names).toEqual(names)
    expect(names.slice(0, 4)).toEqual(['a', 'b', 'c', 'a'])
    expect(holders.overlaps).toEqual([])
    expect(holders.areTokensRising).toBe(true)
    const failing = lock(groups[0], 'printer', () => Promise.reject(new Error('no paper')))
    await expect(sim.until(failing)).rejects.toThrow('no paper')
    expect(await sim.until(lock(groups[1], 'printer', () => 'printed'))).toBe('printed')
  })

  test('passes on after the lease if the process of its holder dies, and at once if its member leaves', async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c', 'd')
    const waiting: Promise<string>[] = []
    for (const group of groups) {
      waiting.push(holders.hold(group, FOREVER))
      await sim.run(20)
    }
    const startMs = sim.nowMs
    sim.crash('a')
    holders.now.clear()
    await sim.runUntil(() => holders.names.length === 2)
    expect(sim.nowMs - startMs).toBeGreaterThan(1_100)
    const left = groups[1].leave()
    expect([...holders.now]).toEqual([])
    await sim.until(Promise.all([left, waiting[1]]))
    await sim.runUntil(() => holders.names.length === 3)
    expect(sim.nowMs - startMs).toBeLessThan(1_400)
    expect(holders.names).toEqual(['a', 'b', 'c'])
    expect(holders.overlaps).toEqual([])
    expect(holders.areTokensRising).toBe(true)
  })

  test('is known to a member that joins later, also if no other one is left', async () => {
    const { sim, groups, holders } = await open('a', 'b')
    holders.hold(groups[0], FOREVER).catch(() => {})
    await sim.runUntil(() => holders.names.length === 1)
    const c = await sim.join('orders', { name: 'c', packetBytes: 512 })
    const held = holders.hold(c, 10)
    await sim.run(2_000)
    expect(holders.names).toEqual(['a'])
    sim.crash('a')
    sim.crash('b')
    holders.now.clear()
    await sim.until(held)
    expect(holders.names).toEqual(['a', 'c'])
    expect(holders.areTokensRising).toBe(true)
  })

  test('is granted by the majority alone after a cut, once the former holder has stopped', async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c', 'd', 'e')
    const first = holders.hold(groups[0], FOREVER)
    await sim.runUntil(() => holders.names.length === 1)
    const others = [1, 2].map(i => holders.hold(groups[i], FOREVER))
    await sim.run(50)
    sim.partition(['a', 'b'], ['c', 'd', 'e'])
    await sim.runUntil(() => holders.names.length === 2)
    await sim.until(first)
    await sim.run(10_000)
    expect(holders.names).toEqual(['a', 'c'])
    sim.heal()
    await sim.runUntil(() => groups[2].view.members.length === 5)
    // b was excluded while it waited, and waits on.
    sim.crash('c')
    holders.now.clear()
    await sim.runUntil(() => holders.names.length === 3)
    expect(holders.names).toEqual(['a', 'c', 'b'])
    expect(holders.overlaps).toEqual([])
    expect(holders.areTokensRising).toBe(true)
    expect(await Promise.race([others[0], 'b holds it'])).toBe('b holds it')
  })

  test('has a newer holder with a higher token if the process of the former one stands still', async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c')
    const first = holders.hold(groups[0], FOREVER)
    await sim.runUntil(() => holders.names.length === 1)
    const second = holders.hold(groups[1], 10_000)
    await sim.run(50)
    sim.pause('a', 5_000)
    await sim.runUntil(() => holders.names.length === 2)
    expect([...holders.now]).toEqual(['a', 'b'])
    await sim.until(first)
    expect([...holders.now]).toEqual(['b'])
    await sim.until(second)
    expect(holders.areTokensRising).toBe(true)
  })

  test('has two holders at most until two groups have merged that were founded apart', async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c')
    sim.partition(['a', 'b', 'c'], ['d'])
    const d = await sim.join('orders', { name: 'd', packetBytes: 512 })
    const results = new Map<string, boolean>()
    for (const group of [groups[0], d]) {
      const { name } = group.self
      group.on('merged', (_, won) => results.set(name, won))
      holders.hold(group, FOREVER).catch(() => {})
    }
    await sim.runUntil(() => holders.now.size === 2)
    sim.heal()
    await sim.runUntil(() => results.size === 2)
    const [winner] = [...results].filter(([, won]) => won).map(([name]) => name)
    expect([...holders.now]).toEqual([winner])
    // The members of the other group have the queue of the winner.
    const loser = winner === 'a' ? d : groups[0]
    const next = holders.hold(loser, 10)
    await sim.run(3_000)
    expect([...holders.now]).toEqual([winner])
    sim.crash(winner)
    holders.now.clear()
    await sim.until(next)
  })
})

describe('a call that waits for a lock', () => {
  test('ends with its signal, and gives up its place', { tags: 'slow' }, async () => {
    const { sim, groups, holders } = await open('a', 'b', 'c')
    const first = new AbortController()
    const held = holders.hold(groups[0], FOREVER, first)
    await sim.runUntil(() => holders.names.length === 1)
    const second = new AbortController()
    const waiting = holders.hold(groups[1], 10, second)
    await sim.run(50)
    const last = holders.hold(groups[2], 10)
    second.abort(new Error('too late'))
    await expect(waiting).rejects.toMatchObject({ name: 'AbortError', cause: { message: 'too late' } })
    await expect(holders.hold(groups[1], 10, second)).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    first.abort()
    await sim.until(Promise.all([held, last]))
    expect(holders.names).toEqual(['a', 'c'])
    await sim.until(holders.hold(groups[1], 10))
  })

  test('may share its signal with many others', async () => {
    const { sim, groups, holders } = await open('a', 'b')
    const controller = new AbortController()
    const calls = Array.from({ length: 30 }, () => holders.hold(groups[0], FOREVER, controller))
    await sim.run(100)
    controller.abort()
    const results = await sim.until(Promise.allSettled(calls))
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', ...Array(29).fill('rejected')])
    await sim.until(holders.hold(groups[1], 1))
    expect(await warningsOf('MaxListenersExceededWarning')).toEqual([])
  })

  test('fails if its member leaves', { tags: 'slow' }, async () => {
    const { sim, groups, holders } = await open('a', 'b')
    const held = holders.hold(groups[0], FOREVER)
    await sim.runUntil(() => holders.names.length === 1)
    const waiting = expect(holders.hold(groups[1], 10)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    await sim.run(50)
    await sim.until(groups[1].leave())
    await waiting
    await expect(holders.hold(groups[1], 10)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    await sim.until(Promise.all([groups[0].leave(), held]))
  })
})

/** Members call the lock again and again while the network and the processes fail. */
async function ordeal(seed: number): Promise<Holders> {
  const sim = new Simulation({ seed, loss: seed % 3 === 0 ? 0.05 : 0 })
  const holders = new Holders(sim)
  const names = ['a', 'b', 'c', 'd', 'e']
  const groups = await membersOf(sim, names)
  let isOver = false
  const use = async (group: Group) => {
    for (let i = 1; !isOver; i++) await holders.hold(group, i % 3 === 0 ? 5_000 : (seed + i) % 50)
  }
  for (const group of groups) use(group).catch(() => {})
  for (let round = 0; round < 8; round++) {
    const name = names[(seed * 7 + round * 3) % names.length]
    const [holder = name] = holders.now
    const fault = (seed + round) % 4
    if (fault === 0) sim.partition([holder])
    else if (fault === 1) sim.partition([holder, name])
    else if (fault === 2) for (const other of names) if (other !== holder) sim.cut(holder, other)
    if (fault === 3) {
      sim.crash(holder, { isSilent: round % 2 === 0 })
      holders.now.delete(holder)
    }
    await sim.run(((seed + round) % 5) * 700 + 300)
    sim.heal()
    if (fault === 3) use(await sim.join('orders', { name: holder, packetBytes: 512 })).catch(() => {})
    await sim.run(2_000)
  }
  isOver = true
  const before = holders.names.length
  const [last] = groups.filter(({ hasQuorum }) => hasQuorum)
  await sim.until(holders.hold(last, 1))
  expect(holders.names.length).toBeGreaterThan(before)
  return holders
}

test.each(SOAK ? [1, 2, 3, 4, 5, 6, 7, 8] : [1, 2, 3, 4])(
  'under faults, no two members hold a lock, and its tokens rise (seed %i)',
  { tags: 'slow' },
  async seed => {
    const holders = await ordeal(seed)
    expect(holders.overlaps).toEqual([])
    expect(holders.areTokensRising).toBe(true)
    expect(holders.names.length).toBeGreaterThan(15)
  },
)
