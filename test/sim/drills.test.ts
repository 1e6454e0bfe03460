import { SeededRandom } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { SimCluster } from '../../campaigns/cluster/cluster.js'
import { breakLink, FaultInjector } from '../../campaigns/cluster/faults.js'
import { TROUBLES, timeWritesBeside } from '../../campaigns/cluster/laggard.js'
import { LOCK_CHECKERS } from '../../campaigns/cluster/lock-auditor.js'
import { type Move, Moves } from '../../campaigns/cluster/moves.js'
import type { ClusterOptions } from '../../campaigns/cluster/options.js'
import { LAGGARD_CHECKERS } from '../../campaigns/cluster/progress.js'

async function serversOf(seed: number, options: ClusterOptions) {
  const cluster = new SimCluster(
    seed,
    { servers: 3, logs: true, congested: false, ...options },
    {
      group: 'app',
      hosts: ['a', 'b', 'c'],
      run: process => {
        process.join().then(
          group => group.on('message', () => {}).on('reset', () => {}),
          error => cluster.timeline.onFailed(process.id, error),
        )
        return {}
      },
    },
  )
  await cluster.mustSettle({ calmMs: 2_000 })
  const random = new SeededRandom(seed)
  const work = (ms: number) => cluster.sim.run(ms)
  const faults = new FaultInjector(cluster, random, { durationsMs: [100], work })
  const violationsOf = async (steps: Promise<void>): Promise<string[]> => {
    const settled = steps.then(() => cluster.mustSettle({ calmMs: 300 }))
    const { violations } = await cluster.verdict(settled, () => ({ violations: [] }))
    return violations.map(({ checker, what }) => `${checker}: ${what}`)
  }
  return { cluster, random, work, faults, violationsOf }
}

describe('a laggard', () => {
  test.each([
    [150, 0],
    [160, 1],
  ])('may hold up a write for 150 ms: %i ms', (stallMs, violations) => {
    const writes = [{ process: 'a#1', atMs: 0, trouble: 'pauses', stallMs }]
    expect(judge(LAGGARD_CHECKERS, writes).violations).toHaveLength(violations)
  })

  test.each(TROUBLES)("with %s holds up no write with confirm: 'majority'", { tags: 'slow' }, async trouble => {
    const { cluster, random, violationsOf } = await serversOf(1, { confirm: 'majority' })
    const { name } = cluster.processes[0].group!.view.members[2]
    expect(await violationsOf(timeWritesBeside(cluster, name, trouble, random))).toEqual([])
    expect(cluster.timedWrites.length).toBeGreaterThan(50)
  })

  test.each([
    ['pauses', 'all', 2],
    ['a long delay', 'all', 2],
    ['a dead host', 'all', 2],
    ['pauses', 'majority', 0],
  ] as const)(
    "with %s is caught with confirm: '%s' and the rank %i",
    { tags: 'slow' },
    async (trouble, confirm, rank) => {
      const { cluster, random, violationsOf } = await serversOf(1, { confirm })
      const { name } = cluster.processes[0].group!.view.members[rank]
      const violations = await violationsOf(timeWritesBeside(cluster, name, trouble, random))
      expect(violations).toContainEqual(expect.stringMatching(/^no-wait-for-laggard/))
    },
  )
})

test('rolling restarts switch confirm off and on', { tags: 'slow' }, async () => {
  const { cluster, faults } = await serversOf(1, { confirm: 'majority' })
  for (const expected of ['all', 'majority']) {
    cluster.switchConfirm()
    await faults.inflict('rolling restart')
    await cluster.mustSettle()
    expect(cluster.processes[0].group!.view.confirm ?? 'all').toBe(expected)
  }
})

test.each([
  [6n, false, []],
  [5n, false, ['got the token 5 at 9 ms, after 5']],
  [6n, true, ['lost the lock that it took at 9 ms']],
])('after the token 5, a lock with the token %s that is revoked: %s', (token, isRevoked, expected) => {
  const first = { process: 'a#1', atMs: 0, token: 5n, isRevoked: false }
  const { violations } = judge(LOCK_CHECKERS, [first, { process: 'a#2', atMs: 9, token, isRevoked }])
  expect(violations.map(({ what }) => what)).toEqual(expected)
})

describe('the group keeps working through a drill', { tags: 'slow' }, () => {
  async function play(move: Move): Promise<string[]> {
    const { cluster, random, work, faults, violationsOf } = await serversOf(1, {})
    const moves = new Moves({
      cluster,
      random,
      work,
      stop: hosts => faults.stop(hosts),
      allowed: all => [...all],
      watch: (act, stallMs = 3_500) => cluster.progress.during(move, stallMs, act),
    })
    return violationsOf(moves[move]())
  }

  test('a broken link', async () => {
    const { cluster, work, violationsOf } = await serversOf(1, {})
    const [, b, c] = cluster.processes[0].group!.view.members
    breakLink(cluster, b.name, c.name, true)
    const drill = cluster.progress.during('a broken link', 3_500, () => work(9_000), 2)
    expect(await violationsOf(drill.then(() => cluster.heal()))).toEqual([])
  })

  test.each<Move>(['surge deployment', 'scaling in and out', 're-form', 'maintenance', 'power cut', 'shared hosts'])(
    '%s',
    async move => expect(await play(move)).toEqual([]),
  )
})
