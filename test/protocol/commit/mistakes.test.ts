import type { Waiting } from 'tutti'
import { transactions } from 'tutti/transactions'
import { expect, test } from 'vitest'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { Simulation } from '../../setup/any-hosts.js'

const IDLE = { prepare() {}, commit() {}, abort() {} }
const never = () => new Promise<never>(() => {})

async function member() {
  const sim = new Simulation()
  const reports: Waiting[] = []
  const group = await sim.join('shop', { name: 'a', waiting: report => reports.push(report) })
  return { sim, group, reports }
}

test.each([{ timeout: 5 }, { protocol: 'two-phase' }, AbortSignal.abort(), 500])(
  'refuses the options %o',
  async options => {
    const { sim, group } = await member()
    const orders = await sim.until(transactions(group, 'orders', IDLE))
    await expect(sim.until(orders.transaction({ a: 1 }, options as never))).rejects.toMatchObject({
      code: 'ERR_TUTTI_OPTION',
    })
  },
)

test.each([
  ['returns', (apples: number) => apples <= 2],
  ['resolves with', async (apples: number) => apples <= 2],
])('a prepare that %s false votes no', async (_, prepare) => {
  const { sim, group } = await member()
  const orders = await sim.until(transactions(group, 'orders', { ...IDLE, prepare }))
  await sim.until(orders.transaction({ a: 2 }))
  const refusal = { reason: 'refused', by: 'a', cause: { message: 'prepare returned false' } }
  await expect(sim.until(orders.transaction({ a: 5 }))).rejects.toMatchObject(refusal)
})

test('refuses a result of recover that is not a list of ids', async () => {
  const { sim, group } = await member()
  for (const held of ['id', 5, [{ id: 'x' }], { rows: [] }]) {
    const opening = transactions(group, 'orders', { ...IDLE, recover: () => held as never })
    await expect(sim.until(opening)).rejects.toThrow('must return a list of transaction ids')
  }
})

test('reports a recover that hangs, and leave ends the wait', async () => {
  const { sim, group, reports } = await member()
  const failure = transactions(group, 'orders', { ...IDLE, recover: never }).catch(error => error.code)
  await sim.run(4_000)
  expect(reports).toMatchObject([{ reason: 'commit', members: ['a'], remedy: expect.stringContaining('`recover`') }])
  await sim.until(group.leave())
  expect(await failure).toBe('ERR_TUTTI_LEFT')
})

test.each(PROTOCOLS)('%s: a member whose prepare hangs names itself', { tags: 'slow' }, async protocol => {
  const { sim, group, reports } = await member()
  await sim.until(transactions(group, 'orders', { ...IDLE, prepare: never }))
  const caller = await sim.join('shop', { name: 'b', waiting() {} })
  const orders = await sim.until(transactions(caller, 'orders', null, { protocol }))
  void orders.transaction({ a: 1 })
  await sim.run(4_000)
  expect(reports).toMatchObject([{ members: ['a'], remedy: expect.stringContaining('`prepare`') }])
})

test.each([
  // Node.js fails like this when it cannot connect to any address of a host name, such as `localhost`.
  [new AggregateError([new Error('refused ::1'), new Error('refused 127.0.0.1')]), 'refused ::1, refused 127.0.0.1'],
  [new RangeError(), 'RangeError'],
])('a refusal has a reason even if its error has no message: %s', async (error, message) => {
  const { sim, group } = await member()
  const orders = await sim.until(transactions(group, 'orders', { ...IDLE, prepare: () => Promise.reject(error) }))
  await expect(sim.until(orders.transaction({ a: 1 }))).rejects.toMatchObject({ reason: 'refused', cause: { message } })
})
