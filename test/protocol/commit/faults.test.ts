import type { JoinOptions } from 'tutti'
import { expect, test } from 'vitest'
import { runWorkload } from '../../../campaigns/workload.js'
import { Bank } from '../../../campaigns/workloads/transactions/bank.js'
import { checkTransactions } from '../../../campaigns/workloads/transactions/checkers.js'
import type { Event } from '../../../campaigns/workloads/transactions/history.js'
import { transactionsWorkload } from '../../../campaigns/workloads/transactions/run.js'
import { PROTOCOLS, type Protocol } from '../../../src/protocol/commit/decision.js'
import { EVERY_CASE, SOAK } from '../../tier.js'

const LOGS: JoinOptions = { log: { dir: 'log', sync: 'never' } }

async function bank(protocol: Protocol = 'group', join: JoinOptions = {}, sides: string[][] = []) {
  const options = { protocol, prepareMsMax: 5_000 }
  const bank = new Bank(
    3,
    {},
    { names: [...'abc'], join: { expect: 2, ...join }, options, network: { latencyMs: [1, 1] } },
  )
  const { cluster, hosts, history } = bank
  const { sim } = cluster
  const [a, b, c] = hosts
  const who = (type: Event['type']) =>
    [...new Set(history.filter(event => event.type === type).map(({ host }) => host))].sort().join('')
  const violated = () => [...new Set(checkTransactions(history).map(({ checker }) => checker))]
  const recover = async () => {
    sim.heal()
    await bank.settle(15_000)
    return violated()
  }
  if (sides.length === 0) await recover()
  else {
    sim.partition(...sides)
    cluster.start()
    await sim.runUntil(() => hosts.every(({ unfinished }) => unfinished === undefined))
  }
  const until = (type: Event['type'], names: string) => sim.runUntil(() => who(type) === names, 10_000)
  return { sim, cluster, history, hosts, a, b, c, who, until, violated, recover }
}

test('a participant does not act on a vote that only it has (T1)', { tags: 'slow' }, async () => {
  for (let i = 0; i < 3; i++) {
    const { sim, cluster, a, who, recover } = await bank()
    // The first one is the sequencer, which can order its own vote.
    const { name } = cluster.process('a')!.group!.view.members[i]
    a.call({ a: {}, b: {}, c: {}, [name]: { prepareMs: 40 } })
    await sim.run(20)
    sim.partition([name])
    await sim.run(1_200)
    expect([await recover(), who('aborted')]).toEqual([[], 'abc'])
  }
})

test('a part whose commit has thrown is reported as lost if all crash before the retry', { tags: 'slow' }, async () => {
  const { sim, hosts, a, who, until, recover } = await bank()
  a.call({ a: {}, b: {}, c: { fault: 'fails once' } })
  await until('committed', 'ab')
  await sim.run(10)
  for (const host of hosts) host.crash()
  expect([await recover(), who('lost')]).toEqual([[], 'c'])
})

test.each(PROTOCOLS)(
  '%s: an outcome that one member has acted on survives a power cut of all (T1)',
  { tags: 'slow' },
  async protocol => {
    const { hosts, a, who, until, recover } = await bank(protocol, LOGS)
    a.call({ a: {}, b: { finishMs: 50 }, c: { prepareMs: 50, finishMs: 50 } })
    await until('committed', 'a')
    for (const host of hosts) host.crash({ losesPower: true })
    expect([await recover(), who('committed')]).toEqual([[], 'abc'])
  },
)

test.each(PROTOCOLS)(
  '%s: an undecided transaction aborts after a power cut of all',
  { tags: 'slow' },
  async protocol => {
    const { hosts, a, who, until, recover } = await bank(protocol, LOGS)
    a.call({ a: { fault: 'hangs' }, b: {}, c: {} })
    await until('yes', 'bc')
    for (const host of hosts) host.crash({ losesPower: true })
    expect([await recover(), who('aborted')]).toEqual([[], 'abc'])
  },
)

test('a cancellation that races with the last yes reports the real outcome (T2)', async () => {
  const { history, a, recover } = await bank()
  for (let cancelMs = 0; cancelMs < 12; cancelMs++) a.call({ b: {}, c: {} }, cancelMs)
  expect(await recover()).toEqual([])
  expect(new Set(history.flatMap(event => (event.type === 'return' ? event.result : [])))).toEqual(
    new Set(['aborted', 'committed']),
  )
})

test('an excluded participant keeps its part, and an excluded caller learns the outcome later (T4)', async () => {
  const { sim, history, c, who, until, recover } = await bank()
  c.call({ a: { prepareMs: 100 }, c: {} })
  await sim.run(50)
  sim.partition(['c'])
  c.call({ a: {} })
  await until('committed', 'a')
  expect([await recover(), who('committed')]).toEqual([[], 'ac'])
  expect(history.flatMap(event => (event.type === 'return' ? event.result : []))).toEqual(['committed', 'aborted'])
})

test('the next incarnation releases a part without a vote (T6), and repeats an unfinished commit (T9)', async () => {
  const { sim, a, c, who, recover } = await bank()
  a.call({ c: { fault: 'hangs' } })
  a.call({ c: { finishMs: 100 } })
  await sim.run(50)
  c.crash()
  expect([await recover(), who('aborted'), who('committed')]).toEqual([[], 'c', 'c'])
})

test.each([
  ['group', []],
  ['two-phase', ['nothing-held']],
  ['three-phase', []],
] as const)('%s: without its coordinator, the violations are %j', { tags: 'slow' }, async (protocol, expected) => {
  const { sim, a, until, violated, recover } = await bank(protocol)
  a.call({ b: {}, c: {} })
  await until('yes', 'bc')
  a.crash()
  await sim.run(1_500)
  expect(violated()).toEqual(expected)
  expect(await recover()).toEqual([])
})

test.each([
  ['continue', 'bc', ['atomic-commit', 'no-errors']],
  ['majority', 'abc', []],
] as const)(
  'three-phase, cut off after precommit with partition %s: %s commit',
  { tags: 'slow' },
  async (partition, names, expected) => {
    const { sim, history, a, who, until, recover } = await bank('three-phase', { partition })
    a.call({ a: { prepareMs: 40 }, b: {}, c: {} })
    await until('yes', 'abc')
    await sim.run(0.5)
    sim.partition(['a'])
    await sim.run(partition === 'continue' ? 3_500 : 3_500)
    expect([await recover(), who('committed')]).toEqual([expected, names])
    for (const event of history)
      if (event.type === 'error') expect(event.text).toContain('decided transactions differently')
  },
)

test('a merge finishes the transactions of the table that it discards', { tags: 'slow' }, async () => {
  const { sim, hosts, who, recover } = await bank('group', { expect: 1 }, [['c']])
  for (const host of hosts) host.call({ [host.name]: { prepareMs: 2_000 } })
  await sim.run(20)
  expect([await recover(), who('committed'), who('aborted')]).toEqual([[], 'ab', 'c'])
})

test('random schedules keep the guarantees, and a seed repeats its run', { tags: 'slow' }, async () => {
  const { failed, hashes, figures } = await runWorkload(transactionsWorkload(), 1, SOAK ? 30 : EVERY_CASE ? 15 : 4)
  expect(failed).toEqual([])
  expect(figures['calls: committed']).toBeGreaterThan(0)
  expect((await transactionsWorkload().run(1)).hash).toBe(hashes[0])
})
