import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import type { JoinOptions } from 'tutti'
import { runOnce } from 'tutti/run-once'
import { type Transactions, type TransactionsOptions, transactions } from 'tutti/transactions'
import { describe, expect, test } from 'vitest'
import { openBackup } from '../../../src/log/backup/reader.js'
import { restore } from '../../../src/log/backup/restore.js'
import { reform } from '../../../src/log/reform.js'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { checkRestoreOptions } from '../../../src/runtime/restore-options.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { byTier } from '../../tier.js'
import { reportingSite } from '../scenarios/reporting-site.js'

const SEEDS = Array.from({ length: byTier(1, 2, 50) }, (_, i) => i + 1)
const LOGS: JoinOptions = { servers: 3, log: { dir: 'log' } }
const UNKNOWN = { code: 'ERR_TUTTI_FATE_UNKNOWN' }

/** Participants without `recover`, as in the guide. A part is the time that `prepare` takes. */
async function shop(apps: string, join?: Parameters<typeof reportingSite>[1], seed = 1, options?: TransactionsOptions) {
  const site = reportingSite(apps, join, seed)
  const [prepared, ran]: string[][] = [[], []]
  const orders: Record<string, Transactions> = {}
  const open = async (name: string) => {
    const participant = {
      prepare(ms: number) {
        prepared.push(name)
        if (ms > 0) return site.sleep(ms)
      },
      commit: () => ran.push(`${name} commit`),
      abort: () => ran.push(`${name} abort`),
    }
    orders[name] = await transactions(site.groups[name], 'orders', participant, options)
  }
  const start = (names: string) => Promise.all([...names].map(name => site.boot(name).then(() => open(name))))
  await site.open()
  await site.until(Promise.all([...apps].map(open)))
  await site.run(2_000)
  const settled = (call: Promise<unknown>) => site.until(call.catch(error => error))
  return { site, prepared, ran, orders, start, settled }
}
type Shop = Awaited<ReturnType<typeof shop>>

/** a commits x, while the last member is away since its yes. */
async function commitWithout({ site, orders }: Shop, name: string, separate: () => void, own: object = { a: 50 }) {
  const call = orders.a.transaction({ ...own, [name]: 0 }, { id: 'x' })
  await site.run(20)
  separate()
  await site.until(call)
  await site.run(100)
}

async function expectLost({ site, ran, orders, settled }: Shop, name: string) {
  await site.run(8_000)
  expect(ran.filter(line => line.endsWith('abort'))).toEqual([])
  expect(site.reports).toEqual(expect.arrayContaining([`${name} TUTTI_POSSIBLE_LOSS`, `${name} ${UNKNOWN.code}`]))
  expect(await settled(orders[name].outcome('x'))).toMatchObject(UNKNOWN)
  expect(await settled(orders[name].transaction({ [name]: 0 }, { id: 'x' }))).toMatchObject(UNKNOWN)
}

describe('a transaction that is undecided in a stale copy is lost, and not aborted (T13)', () => {
  describe.each([
    [{}, byTier(['group'] as const, PROTOCOLS, PROTOCOLS)],
    // The third phase would need both servers.
    [{ servers: 2 }, byTier(['group'], ['group', 'two-phase'], ['group', 'two-phase'])],
  ])('with %j', (join, protocols) => {
    test.each(protocols.flatMap(protocol => SEEDS.map(seed => [protocol, seed] as const)))(
      'the only other member commits, and restarts (%s, seed %i)',
      async (protocol, seed) => {
        const stage = await shop('ab', join, seed, { protocol })
        const { site, orders, start, settled, ran } = stage
        await commitWithout(stage, 'b', () => site.pause('b', 4_000))
        site.kill('a')
        void start('a')
        ran.length = 0
        await expectLost(stage, 'b')
        // Later transactions abort as usual.
        const later = orders.b.transaction({ a: 500, b: 0 })
        await site.run(20)
        site.kill('a')
        void start('a')
        expect(await settled(later)).toHaveProperty('code')
        await site.runUntil(() => ran.includes('b abort'))
      },
    )
  })

  test('only the caller has learnt the outcome, and newcomers replace the copy of the participant', async () => {
    const stage = await shop('abc', { servers: 3 })
    const { site, orders, start } = stage
    site.impair({ delayMs: [40, 40] }, { to: 'c' })
    const call = orders.a.transaction({ c: 0 }, { id: 'x' })
    await site.runUntil(() => stage.prepared.includes('c'))
    await site.run(10)
    site.pause('c', 8_000)
    await site.until(call)
    await site.run(1_000)
    site.kill('ab')
    await site.until(start('ab'))
    await site.run(2_000)
    site.heal()
    await expectLost(stage, 'c')
  })

  test('a member without a part reports it for a participant that has restarted', { tags: 'slow' }, async () => {
    const stage = await shop('abc')
    const { site, orders, start, ran } = stage
    const call = orders.a.transaction({ a: 0, b: 50 }, { id: 'x' })
    await site.run(20)
    site.pause('c', 4_000)
    await site.until(call)
    site.kill('ab')
    await site.run(5_000)
    void start('a')
    ran.length = 0
    await site.run(500)
    void start('b')
    await expectLost(stage, 'c')
  })

  test.each([
    ['without logs', { servers: 3 }],
    ['with logs', LOGS],
  ])('an operator re-forms the group at the member that was cut off, %s', { tags: 'slow' }, async (_, join) => {
    const stage = await shop('abc', join)
    const { site, start } = stage
    await commitWithout(stage, 'c', () => site.partition(['c']))
    site.kill('ab', { isSilent: true })
    await site.run(3_000)
    site.groups.c.reform()
    site.heal()
    void start('de')
    await expectLost(stage, 'c')
    await site.until(stage.orders.c.transaction({ c: 10, d: 0 }))
    await site.run(100)
    if (join !== LOGS) return
    // Every replay of the logs must come to the same result.
    site.kill('cde')
    await site.until(start('cde'))
    expect(await stage.settled(stage.orders.d.outcome('x'))).toMatchObject(UNKNOWN)
    expect(stage.ran.toSorted()).toEqual(['a commit', 'c commit', 'd commit'])
  })

  test('an operator re-forms the log of that member while it is stopped', { tags: 'slow' }, async () => {
    const stage = await shop('abc', LOGS)
    const { site, start, ran } = stage
    await commitWithout(stage, 'c', () => site.partition(['c']))
    site.kill('abc')
    site.heal()
    const random = new SeededRandom(7)
    const disk = site.disk('c', 'log').mount()
    await site.until(reform(disk, disk.timer, { random: () => random.next(), timeOfDayMs: 0 }))
    await site.until(start('cde'))
    expect(await stage.settled(stage.orders.c.outcome('x'))).toMatchObject(UNKNOWN)
    expect([ran, site.reports]).toEqual([['a commit'], expect.arrayContaining([`c ${UNKNOWN.code}`])])
  })

  test('a backup is restored that has the votes but not the decision', { tags: 'slow' }, async () => {
    const { site, ran, orders, start, settled } = await shop('abc', LOGS)
    const call = orders.a.transaction({ a: 3_000, b: 0 }, { id: 'x' })
    await site.run(100)
    const tool = await site.join('orders', { name: 'tool', voter: false, receive: false })
    const backup = await openBackup(Readable.from([await site.until(buffer(tool.internals.backupFrom('c')))]), 'file')
    await site.until(Promise.all([tool.leave(), call]))
    await site.run(100)
    site.kill('abc')
    for (const name of 'abc') site.disk(name, 'log').files.clear()
    const { group, terms } = checkRestoreOptions({}, backup.summary.group, backup.view)
    const log = await site.until(site.disk('a', 'log').open({ group, salt: 7, sync: 'never' }))
    const random = new SeededRandom(7)
    await site.until(restore(backup, log, { random: () => random.next(), timeOfDayMs: 0, terms }))
    await site.until(start('abc'))
    expect(await settled(orders.b.outcome('x'))).toMatchObject(UNKNOWN)
    expect(ran.toSorted()).toEqual(['a commit', 'b commit'])
    expect(site.reports).toContain(`a ${UNKNOWN.code}`)
  })
})

test.each([
  ['continues', undefined],
  ['is merged into that of newcomers', 'third'],
])('a stale table of run-once keys that %s reports the possible loss', { tags: 'slow' }, async (_, key) => {
  const site = reportingSite('abc', { servers: 3 })
  await site.open()
  await site.until(runOnce(site.groups.c, 'first'))
  site.pause('c', 8_000)
  await site.until(runOnce(site.groups.a, 'second'))
  site.kill('ab')
  await site.until(site.boot('ab'))
  if (key !== undefined) await site.until(runOnce(site.groups.a, key))
  await site.run(8_000)
  await site.untilWhole()
  expect(site.reports).toEqual(['c TUTTI_POSSIBLE_LOSS'])
  expect(await site.until(runOnce(site.groups.b, 'first'))).toBe(false)
})

describe.each(SEEDS)('an undecided transaction aborts, and nobody reports a loss (seed %i)', seed => {
  const client = (name: string): JoinOptions => (name === 'a' ? {} : { voter: false })
  const leave = (site: Shop['site']) => site.until(site.groups.a.leave())

  test.each<[string, string, Parameters<typeof reportingSite>[1], (site: Shop['site']) => unknown]>([
    ['the senior of two is killed', 'ab', {}, site => site.kill('a')],
    ['two of three servers are killed', 'acb', { servers: 3 }, site => site.kill('ac')],
    ['all servers with logs are killed but one', 'acb', LOGS, site => site.kill('ac')],
    ['the only server of a client is killed', 'ab', client, site => site.kill('a')],
    ['the only server of a client leaves', 'ab', client, leave],
  ])('%s', { tags: 'slow' }, async (_, apps, join, stop) => {
    const { site, ran, orders, start } = await shop(apps, join, seed)
    const call = orders.b.transaction({ a: 60_000, b: 0 }, { id: 'x' }).catch(() => {})
    await site.run(300)
    await stop(site)
    await site.run(3_000)
    await site.until(start(apps.replace('b', '')))
    await site.until(call)
    expect(await site.until(orders.b.outcome('x'))).toBe('aborted')
    await site.runUntil(() => ran.includes('b abort'))
    expect(site.reports).toEqual([])
  })

  test('the member was excluded, and returns to its group', { tags: 'slow' }, async () => {
    const { site, orders } = await shop('abc', {}, seed)
    void orders.a.transaction({ a: 0, c: 60_000 }, { id: 'x' }).catch(() => {})
    await site.run(20)
    site.pause('c', 3_000)
    await site.run(3_000)
    await site.untilWhole()
    expect([await site.until(orders.c.outcome('x')), site.reports]).toEqual(['aborted', []])
  })
})

describe('east has committed, west is prepared, and the group loses its history', () => {
  test.each(['waits for west', 'comes later'])('a retry that %s leaves the part of west alone (T13)', async when => {
    const site = reportingSite('abc', { servers: 3 })
    const [prepared, committed] = [new Set<string>(), new Set<string>()]
    let isWestSlow = true
    const open = (name: string) =>
      transactions(site.groups[name], 'transfers', {
        recover: () => (prepared.has(name) ? ['x'] : []),
        prepare() {
          if (committed.has(name)) throw new Error('duplicate key')
          prepared.add(name)
        },
        async commit() {
          if (name === 'b' && isWestSlow) await new Promise(() => {})
          if (prepared.delete(name)) committed.add(name)
        },
        abort: () => void prepared.delete(name),
      })
    const transfer = (east: Transactions) =>
      east.waitFor(['a', 'b']).then(() => east.transaction({ a: -300, b: 300 }, { id: 'x' }))
    await site.open()
    await site.until(Promise.all([open('a').then(transfer), open('b')]))
    await site.run(500)
    site.kill('abc')
    isWestSlow = false
    await site.until(site.boot('abc'))
    const east = await site.until(open('a'))
    if (when === 'comes later') await site.until(open('b').then(() => site.sleep(2_000)))
    const retry = transfer(east).catch(error => error)
    if (when === 'waits for west') await site.until(site.sleep(500).then(() => open('b')))
    expect(await site.until(retry)).toMatchObject(UNKNOWN)
    await site.run(2_000)
    expect([[...committed], [...prepared], site.reports]).toEqual([['a'], ['b'], [`b ${UNKNOWN.code}`]])
  })
})
