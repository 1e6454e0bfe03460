import type { JoinOptions } from 'tutti'
import { HeuristicError, type Participant, type TransactionsOptions, transactions } from 'tutti/transactions'
import { expect, test } from 'vitest'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { Simulation } from '../../setup/any-hosts.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_EXCLUDED')

/** Resources that outlive their members. A part is the time that `prepare` takes, or a reason to refuse. */
function bank(join: JoinOptions = {}, options: TransactionsOptions = {}) {
  const sim = new Simulation()
  const [log, errors]: string[][] = [[], []]
  const held = new Map<string, Set<string>>()
  const member = async (name: string) =>
    (await sim.join('bank', { name, waiting() {}, ...join })).on('error', ({ code }) => errors.push(`${name} ${code}`))
  const start = async (name: string) => {
    const parts = held.get(name) ?? new Set()
    held.set(name, parts)
    const note = (handler: string, id: string) => log.push(`${name} ${handler} ${id}`)
    const participant: Participant<number | string> = {
      resource: 'vault',
      prepare(part, { id }) {
        if (typeof part === 'string') throw new Error(part)
        parts.add(id)
        note('prepare', id)
        if (part > 0) return sim.sleep(part)
      },
      commit: ({ id }) => parts.delete(id) && note('commit', id),
      abort: ({ id }) => parts.delete(id) && note('abort', id),
      recover: () => parts,
    }
    const group = await member(name)
    return { group, participant, transfers: await transactions(group, 'transfers', participant, options) }
  }
  const startAll = (...names: string[]) => sim.until(Promise.all(names.map(start)))
  const settled = (promise: Promise<unknown>) =>
    sim.until(
      promise.catch(error => error),
      20_000,
    )
  return { sim, log, errors, held, member, start, startAll, settled }
}

test.each(PROTOCOLS)(
  '%s: prepare waits for earlier commits of its resource, retries included (T12)',
  async protocol => {
    const { sim, log, startAll, settled } = bank({ expect: 2 }, { protocol, prepareMsMax: 1_000 })
    const [{ transfers, group, participant }] = await startAll('a', 'b')
    const refunds = await sim.until(transactions(group, 'refunds', participant))
    const { commit } = participant
    let failures = 2
    participant.commit = tx => (failures-- > 0 ? Promise.reject(new Error('down')) : commit(tx))
    await sim.until(transfers.transaction({ a: 0 }, { id: '1' }))
    await sim.until(
      Promise.all([refunds.transaction({ a: 0 }, { id: '2' }), transfers.transaction({ a: 0 }, { id: '3' })]),
    )
    expect(log.slice(0, 4)).toEqual(['a prepare 1', 'a commit 1', 'a prepare 2', 'a prepare 3'])

    failures = Number.POSITIVE_INFINITY
    await sim.until(transfers.transaction({ a: 0 }, { id: '4' }))
    log.length = 0
    expect(await settled(transfers.transaction({ a: 0, b: 'no' }))).toMatchObject({ by: 'b' })
    expect((await settled(transfers.transaction({ a: 0 }))).message).toContain('for the commit of transaction 4')
    failures = 0
    await sim.runUntil(() => transfers.pending().length === 0)
    expect(log).toEqual(['a commit 4'])
  },
)

test.each(PROTOCOLS)('%s: the same id runs once, whoever calls it and when (T14)', async protocol => {
  const { sim, log, startAll, settled } = bank({ expect: 3 }, { protocol })
  const [a, b, c] = (await startAll('a', 'b', 'c')).map(({ transfers }) => transfers)
  await sim.until(a.waitFor(['b', 'c']))
  const calls = [a, a, b, c].map(each => each.transaction({ b: 20 }, { id: 'x' }))
  expect(await sim.until(Promise.all(calls))).toMatchObject(Array(4).fill({ id: 'x' }))
  await sim.run(50)
  expect(await settled(c.transaction({ nobody: 0 }, { id: 'x' }))).toMatchObject({ id: 'x', index: expect.any(Number) })
  expect((await settled(c.transaction({ b: 0 }, { id: 'x', signal: AbortSignal.abort() }))).code).toBe(
    'ERR_TUTTI_ABORTED',
  )
  for (const part of ['no', 0]) {
    expect(await settled(a.transaction({ b: part }, { id: 'y' }))).toMatchObject({
      code: 'ERR_TUTTI_TRANSACTION',
      id: 'y',
    })
    await sim.run(50)
  }
  expect(log).toEqual(['b prepare x', 'b commit x'])
  for (const id of ['', 7, 'é', 'a\0', 'x'.repeat(129)])
    expect((await settled(a.transaction({ b: 0 }, { id: id as string }))).code).toBe('ERR_TUTTI_OPTION')
})

test('a caller that has crashed repeats its call, and long ids fit the smallest messages', {
  tags: 'slow',
}, async () => {
  const { sim, log, startAll } = bank({ expect: 3, limits: { messageBytesMax: 2_048 } })
  const [a] = await startAll('a', 'b', 'c')
  await sim.until(a.transfers.waitFor(['b']))
  void a.transfers.transaction({ b: 3_000 }, { id: 'x' })
  await sim.run(20)
  sim.crash('a')
  const [{ transfers }] = await startAll('a')
  await sim.until(transfers.transaction({ b: 0 }, { id: 'x' }))
  await sim.run(20)
  expect(log).toEqual(['b prepare x', 'b commit x'])
  const ids = Array.from({ length: 60 }, (_, i) => `${i}`.padEnd(128, '-'))
  const results = await sim.until(Promise.all(ids.map(id => transfers.transaction({ b: 0 }, { id }))))
  expect(results.map(({ id }) => id)).toEqual(ids)
})

const lose = (): never => {
  throw new HeuristicError('the part is gone')
}

test.each([undefined, { dir: 'log' }])(
  'log %j: a heuristic outcome stays until it is dismissed (T15)',
  { tags: 'slow' },
  async log => {
    const { sim, errors, held, startAll, settled } = bank({ expect: 3, log })
    const [a, b] = await startAll('a', 'b', 'c')
    await sim.until(a.transfers.waitFor(['b']))
    b.participant.commit = lose
    await sim.until(a.transfers.transaction({ a: 0, b: 0 }, { id: 'x' }))
    await sim.run(200)
    expect(errors.toSorted()).toEqual([...'abc'].map(name => `${name} ERR_TUTTI_HEURISTIC`))
    held.get('b')!.clear()
    await sim.until(b.group.leave())
    const [{ transfers }] = await startAll('b')
    await sim.until(transfers.transaction({ b: 0 }))
    await sim.run(200)
    const heuristic = { outcome: 'committed', deviations: [{ by: 'b', detail: 'the part is gone' }] }
    expect(transfers.pending()).toMatchObject([{ id: 'x', status: 'heuristic', waitsFor: ['b'], heuristic }])
    for (const call of [transfers.outcome('x'), transfers.transaction({ b: 0 }, { id: 'x' })])
      expect(await settled(call)).toMatchObject({ code: 'ERR_TUTTI_HEURISTIC', id: 'x', by: 'b' })
    await sim.until(a.transfers.dismiss('x'))
    expect([a.transfers.pending(), await settled(a.transfers.outcome('x'))]).toEqual([[], 'committed'])
    expect((await settled(a.transfers.dismiss('x'))).code).toBe('ERR_TUTTI_OPTION')
  },
)

/** West is cut off after its yes, and east commits. */
async function commitWithoutWest({ sim, member, startAll }: ReturnType<typeof bank>) {
  const [[east, west], third] = await Promise.all([startAll('east', 'west'), member('third')])
  await sim.until(east.transfers.waitFor(['west']))
  const call = east.transfers.transaction({ east: 50, west: 0 }, { id: 'x' })
  await sim.run(20)
  sim.partition(['west'])
  await sim.until(call)
  await sim.run(100)
  return { east, west, third }
}

test('every voter keeps the outcomes (T13)', async () => {
  const stage = bank({ expect: 2, quorumMin: 2 })
  const { east, west } = await commitWithoutWest(stage)
  await stage.sim.until(east.group.leave())
  void stage.start('east')
  await stage.sim.run(1_000)
  stage.sim.heal()
  expect(await stage.settled(west.transfers.outcome('x'))).toBe('committed')
  expect([stage.log.at(-1), stage.errors]).toEqual(['west commit x', []])
})

test.each([
  ['a stale copy', false],
  ['a new table', true],
])('after %s has replaced the outcome, a participant keeps its part (T13)', { tags: 'slow' }, async (_, isAfresh) => {
  allowWarnings('TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST')
  const stage = bank({ expect: 2, quorumMin: 2 })
  const { sim, held, errors, start, member, settled } = stage
  const { east, west, third } = await commitWithoutWest(stage)
  if (isAfresh) {
    for (const name of ['east', 'third']) sim.crash(name)
    await sim.until(Promise.all([start('east'), member('third'), member('fourth')]))
  } else {
    await sim.until(east.transfers.close())
    // A member that only listens remembers the table's version, and has no copy.
    await sim.join('bank', { name: 'observer', voter: false, waiting() {} })
    await sim.until(Promise.all([east.group.leave(), third.leave()]))
    void start('east')
    await sim.run(1_000)
  }
  sim.heal()
  await sim.run(5_000)
  expect(await settled(west.transfers.outcome('x'))).toMatchObject({ code: 'ERR_TUTTI_FATE_UNKNOWN' })
  expect(await settled(west.transfers.transaction({ west: 0 }, { id: 'x' }))).toMatchObject({
    code: 'ERR_TUTTI_FATE_UNKNOWN',
  })
  expect([held.get('west'), [...new Set(errors)]]).toEqual([new Set('x'), ['west ERR_TUTTI_FATE_UNKNOWN']])
})

test.each([undefined, { dir: 'log' }])(
  'log %j: a table that voters only keep can be dropped',
  { tags: 'slow' },
  async log => {
    const { sim, member, startAll, settled } = bank({ expect: 2, log })
    const [[{ group, transfers }]] = await Promise.all([startAll('a'), member('b')])
    await sim.until(transfers.transaction({ a: 0 }, { id: 'x' }))
    expect((await settled(group.dropState('tutti/tx transfers'))).message).toContain('is open at a:')
    await sim.until(transfers.close())
    await sim.until(group.dropState('tutti/tx transfers'))
    const reopened = await sim.until(transactions(group, 'transfers'))
    expect((await settled(reopened.outcome('x'))).code).toBe('ERR_TUTTI_FATE_UNKNOWN')
  },
)

test('without a quorum, a signal ends a call, and close ends too', { tags: 'slow' }, async () => {
  const { sim, startAll, settled } = bank({ expect: 3 }, { prepareMsMax: 500 })
  const [, , c] = await startAll('a', 'b', 'c')
  sim.partition(['c'])
  const cancel = new AbortController()
  sim.at(sim.nowMs + 100, () => cancel.abort())
  const call = c.transfers.transaction({ a: 0 }, { signal: cancel.signal })
  expect(await settled(call)).toMatchObject({ code: 'ERR_TUTTI_FATE_UNKNOWN', id: expect.any(String) })
  await sim.until(c.transfers.close(), 5_000)
  sim.heal()
  expect((await settled(transactions(c.group, 'transfers'))).name).toBe('transfers')
})

test.each(['before', 'after'])(
  'a call that ends at its deadline has an outcome, asked %s the return',
  { tags: 'slow' },
  async when => {
    const { sim, startAll, settled } = bank({ expect: 3 })
    const [, , c] = await startAll('a', 'b', 'c')
    sim.partition(['c'])
    const cancel = new AbortController()
    sim.at(sim.nowMs + 100, () => cancel.abort())
    const { id } = await settled(c.transfers.transaction({ a: 0 }, { signal: cancel.signal }))
    sim.at(sim.nowMs + 1_000, () => sim.heal())
    if (when === 'after') await sim.run(5_000)
    expect(await settled(c.transfers.outcome(id))).toBe('aborted')
  },
)

test('an opening that was cancelled can be repeated at once', { tags: 'slow' }, async () => {
  const { sim, member } = bank({ expect: 2 })
  const [group] = await Promise.all([member('a'), member('b')])
  for (let ms = 0; ms < 6; ms += 0.5) {
    const cancel = new AbortController()
    sim.at(sim.nowMs + ms, () => cancel.abort())
    const opening = transactions(group, 'x', null, { signal: cancel.signal }).catch(() => transactions(group, 'x'))
    await sim.until(opening.then(opened => opened.close()))
  }
})
