import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { type Lease, shards } from 'tutti/shards'
import { SeededRandom } from 'tutti/sim'
import { expect, test } from 'vitest'
import { SHARDS_MACHINE, type ShardChange } from '../../src/services/machines/shards.js'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** Members whose work takes `cleanupMs` to stop, and fails if its shard is in use. */
async function world(options: JoinOptions = {}, cleanupMs = 200) {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'], { quorumMin: 1, ...options })
  const owners = new Map<number | string, string>()
  const starts: string[] = []
  const work =
    ({ self: { name } }: Group) =>
    async (shard: number | string, { signal }: Lease) => {
      expect(owners.get(shard)).toBeUndefined()
      owners.set(shard, name)
      starts.push(name)
      await once(signal, 'abort')
      await sim.sleep(cleanupMs)
      owners.delete(shard)
    }
  const spread = () => [...owners.values()].sort().join('')
  return { sim, groups, owners, starts, work, spread }
}

test('only the shards that must move are started again, each after its old owner has stopped', {
  tags: 'slow',
}, async () => {
  const { sim, groups, starts, work, spread } = await world()
  const [a, b, c] = groups
  const resignation = new AbortController()
  const step = async (expected: string, moves: string) => {
    await sim.run(1_000)
    expect([spread(), starts.splice(0).sort().join('')]).toEqual([expected, moves])
  }
  const calls = [shards(a, 'jobs', 7, work(a), { signal: resignation.signal })]
  await step('aaaaaaa', 'aaaaaaa')
  calls.push(shards(b, 'jobs', 7, work(b)))
  await step('aaaabbb', 'bbb')
  calls.push(shards(Promise.resolve(c), 'jobs', 7, work(c)))
  await step('aaabbcc', 'cc')
  resignation.abort()
  await step('bbbbccc', 'bbc')
  void b.leave()
  await step('ccccccc', 'cccc')
  await sim.until(Promise.all([c.leave(), ...calls]))
  expect(spread()).toBe('')
})

test('any sequence of workers keeps the table complete and balanced, with the fewest moves', () => {
  const random = new SeededRandom(1)
  for (const count of [1, 2, 7, 64]) {
    const sets = SHARDS_MACHINE.initial()
    const workers = () => [...(sets.get('jobs')?.workers ?? [])]
    const owners = () => new Map(workers().flatMap(([worker, list]) => list.map(shard => [shard, worker] as const)))
    for (let i = 0; i < 200; i++) {
      const incarnation = `${random.below(9)}`
      const [before, had] = [owners(), sets.get('jobs')?.workers.get(incarnation)?.length]
      const change: ShardChange = random.pick([
        { name: 'jobs', shards: random.pick([count, count, null]) },
        { gone: incarnation },
      ])
      SHARDS_MACHINE.apply(sets, { ...change, ...(i % 2 === 0 && { byLoad: true }) }, {
        from: { incarnation },
      } as never)
      const counts = workers().map(([, list]) => list.length)
      if (counts.length === 0) continue
      const isWorker = sets.get('jobs')!.workers.has(incarnation)
      const required = isWorker ? (had === undefined ? Math.floor(count / counts.length) : 0) : (had ?? 0)
      expect([...owners()].filter(([shard, worker]) => before.get(shard) !== worker)).toHaveLength(required)
      expect([owners().size, counts.reduce((a, b) => a + b)]).toEqual([count, count])
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
    }
  }
})

test('a member that is cut off stops before the others take over, and gets a share when it returns', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_EXCLUDED', 'TUTTI_WAITING')
  const { sim, groups, owners, work, spread } = await world({}, 0)
  const names = ['ann', 'bob', 'eve']
  const calls = groups.map((group, i) => shards(group, 'jobs', i === 0 ? names.toReversed() : names, work(group)))
  await sim.run(1_000)
  expect([spread(), [...owners.keys()].sort()]).toEqual(['abc', names])
  sim.partition(['a'])
  await sim.run(3_000)
  expect(spread()).toMatch(/^b[bc]c$/)
  sim.heal()
  await sim.run(3_000)
  expect(spread()).toBe('abc')
  await sim.until(Promise.all([...groups.map(group => group.leave()), ...calls]))
})

test('small sets are spread by the total load, also when a worker goes', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const groups = await membersOf(sim, [...'abcd'], { quorumMin: 1 })
  const counts = groups.map(() => 0)
  for (const [i, group] of groups.entries()) {
    for (const name of 'opqrstuvwxyz')
      void shards(group, name, 1, (_, { signal }) => {
        counts[i]++
        signal.addEventListener('abort', () => counts[i]--)
      })
    await sim.run(300)
  }
  expect(counts).toEqual([3, 3, 3, 3])
  await sim.until(groups[3].leave())
  await sim.run(2_000)
  expect(counts).toEqual([4, 4, 4, 0])
})

test('balancing by load keeps each set balanced, and moves no shard between two workers that stay', () => {
  const random = new SeededRandom(1)
  const sets = SHARDS_MACHINE.initial()
  for (let i = 0; i < 500; i++) {
    const [incarnation, count] = [`${random.below(6)}`, 1 + random.below(8)]
    const workers = () => [...(sets.get(`${count}`)?.workers ?? [])]
    const before = new Map(workers().flatMap(([worker, list]) => list.map(shard => [shard, worker] as const)))
    const change = { name: `${count}`, shards: random.pick([count, count, null]), byLoad: true } as const
    SHARDS_MACHINE.apply(sets, change, { from: { incarnation } } as never)
    for (const [worker, list] of workers()) {
      expect(Math.abs(list.length - count / workers().length)).toBeLessThan(1)
      if (worker !== incarnation) for (const shard of list) expect([worker, incarnation]).toContain(before.get(shard))
    }
  }
})

test('a joiner takes its share only when it can start', async () => {
  const { sim, groups, work, spread } = await world({ quorumMin: 2 }, 0)
  void shards(groups[0], 'jobs', 4, work(groups[0]))
  await sim.runUntil(() => spread() === 'aaaa')
  const d = await sim.join('orders', { name: 'd' })
  void shards(d, 'jobs', 4, work(d))
  await sim.run(1_000)
  expect([d.hasQuorum, spread()]).toEqual([false, 'aaaa'])
  await sim.runUntil(() => spread() === 'aadd')
})

test('work that throws ends the call of its member, whose other shards move too', async () => {
  const { sim, groups, work, spread } = await world()
  const [a, b] = groups
  void shards(a, 'jobs', 4, work(a))
  await sim.run(500)
  const failing = shards(b, 'jobs', 4, (shard, lease) =>
    shard === 3 ? Promise.reject(new Error('no mailbox')) : work(b)(shard, lease),
  )
  await expect(sim.until(failing)).rejects.toThrow('no mailbox')
  expect(spread()).not.toContain('b')
  await sim.run(1_000)
  expect(spread()).toBe('aaaa')
})

test('work that ignores its signal is reported, and delays leave by five seconds', async () => {
  const remedies: string[] = []
  const { sim, groups } = await world({ waiting: ({ remedy }) => remedies.push(remedy) })
  void shards(groups[0], 'jobs', 1, () => new Promise(() => {}))
  await sim.run(500)
  const startMs = sim.nowMs
  await sim.until(groups[0].leave())
  expect(Math.floor((sim.nowMs - startMs) / 1_000)).toBe(5)
  expect(remedies).toEqual([
    expect.stringContaining('shard 0 of jobs is still running although its signal has aborted'),
  ])
})

test('another list is refused while a member works on the first one, but not after its crash', async () => {
  const { sim, groups, owners, work, spread } = await world()
  const [a, b, c] = groups
  void shards(c, 'jobs', 2, work(c))
  await sim.run(500)
  await expect(sim.until(shards(a, 'jobs', 3, work(a)))).rejects.toThrow('c works on another list of the shards jobs')
  await expect(sim.until(shards(c, 'jobs', 2, work(c)))).rejects.toThrow('already works on the shards jobs')
  sim.crash('c', { isSilent: true })
  owners.clear()
  await sim.runUntil(() => b.view.members.length === 2)
  void shards(b, 'jobs', 3, work(b))
  await sim.runUntil(() => spread() === 'bbb')
})

test('with primaryOnly, a side without a quorum owns nothing', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_NOT_PRIMARY')
  const { sim, groups, work, spread } = await world({ partition: 'continue' }, 0)
  const calls = groups.map(group => shards(group, 'jobs', 6, work(group), { primaryOnly: true }))
  await sim.run(1_000)
  sim.partition(['c'])
  await sim.run(6_000)
  expect(spread()).toBe('aaabbb')
  sim.heal()
  await sim.run(4_000)
  expect(spread()).toBe('aabbcc')
  await sim.until(Promise.all([...groups.map(group => group.leave()), ...calls]))
})

test('a call ends at once if its signal has aborted or its member has left', { tags: 'slow' }, async () => {
  const { sim, groups, starts, work } = await world()
  await sim.until(shards(groups[0], 'jobs', 2, work(groups[0]), { signal: AbortSignal.abort() }))
  await sim.until(groups[1].leave())
  await sim.until(shards(groups[1], 'jobs', 2, work(groups[1])))
  expect(starts).toEqual([])
})

test.each<[unknown[], string]>([
  [['', 2], 'the name must be a string'],
  [['jobs', 0], 'there must be 1 to 1024 shards, not 0'],
  [['jobs', 1.5], 'not 1.5'],
  [['jobs', 1_025], 'not 1025'],
  [['jobs', '64'], 'pass a number or an array of names'],
  [['jobs', ['a', 1]], 'shard 1 of the list must be a string'],
  [['jobs', ['a', 'b', 'a']], 'the list has "a" twice'],
  [['jobs', 2, null], 'shards needs a function'],
  [['jobs', 2, () => {}, { primaryOnyl: true }], 'did you mean primaryOnly'],
])('bad arguments are refused: %j', async ([name, list, work = () => {}, options], message) => {
  const call = shards(new Promise<Group>(() => {}), name as string, list as number, work as never, options as never)
  await expect(call).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(message) })
})
