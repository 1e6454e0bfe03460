import type { JoinOptions } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { runCoordinator, runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

const PRIMARY = { primaryOnly: true }
const nothing = () => {}

async function open(partition: JoinOptions['partition'] = 'continue') {
  const sim = newWorld()
  const warnings: { code: unknown; text: string }[] = []
  const warn = (fields: object, text: string) => void warnings.push({ code: Reflect.get(fields, 'code'), text })
  const logger = { debug: nothing, info: nothing, error: nothing, warn }
  const groups = await membersOf(sim, ['a', 'b', 'c'], { partition, logger })
  const split = async () => {
    sim.partition(['a', 'b'], ['c'])
    await sim.run(10_000)
    expect(groups.map(({ view }) => view.primary)).toEqual([true, true, false])
  }
  const warned = (code: string) => warnings.filter(each => each.code === code).map(({ text }) => text)
  return { sim, groups, split, warned }
}

test.for([
  ['continue', undefined, ['runCoordinator', 'runOnce', 'lock', 'leader']],
  ['continue', true, []],
  ['continue', false, []],
  ['majority', undefined, []],
] as const)(
  'partition %s with primaryOnly %s warns of %j',
  { tags: 'slow' },
  async ([partition, primaryOnly, calls]) => {
    const { sim, groups, warned } = await open(partition)
    const [a] = groups
    for (const key of ['first', 'second']) {
      await sim.until(runCoordinator(a, { primaryOnly }).shouldRun(key, 30_000))
      await sim.until(runOnce(a, key, { primaryOnly }))
      await sim.until(lock(a, key, nothing, { primaryOnly }))
      const stop = new AbortController()
      await sim.until(leader(a, key, () => stop.abort(), { primaryOnly, signal: stop.signal }))
    }
    expect(warned('TUTTI_BOTH_SIDES').map(text => /(\w+) succeeds/.exec(text)![1])).toEqual(calls)
  },
)

test('runOnce waits for the primary side, even if the partition begins during the call', { tags: 'slow' }, async () => {
  const { sim, groups, split, warned } = await open()
  const [a, , c] = groups
  await sim.until(Promise.all(groups.map(group => runOnce(group, 'first', PRIMARY))))
  const early = runOnce(c, 'early', PRIMARY)
  await split()
  const late = [runCoordinator(c, PRIMARY).shouldRun('late', 60_000), runOnce(c, 'only here', PRIMARY)]
  for (const key of ['early', 'late']) expect(await sim.until(runOnce(a, key, PRIMARY))).toBe(true)
  for (const group of [a, c]) expect(await sim.until(runOnce(group, 'both', { primaryOnly: false }))).toBe(true)
  sim.heal()
  expect(await sim.until(Promise.all([early, ...late]))).toEqual([false, false, true])
  expect(warned('TUTTI_NOT_PRIMARY')).toHaveLength(1)
})

test('a leader steps down for the whole partition, and a lock waits for its end', { tags: 'slow' }, async () => {
  const { sim, groups, split } = await open()
  const [a, , c] = groups
  const log: string[] = []
  for (const group of [c, a]) {
    const lead = ({ signal }: { signal: AbortSignal }) => {
      log.push(`${group.self.name} leads`)
      signal.addEventListener('abort', () => log.push(`${group.self.name} stops`))
    }
    void leader(group, 'mail', lead, PRIMARY)
    await sim.run(200)
  }
  await split()
  const locked = lock(c, 'file', () => c.view.primary, PRIMARY)
  await sim.run(3_000)
  sim.heal()
  expect(await sim.until(locked)).toBe(true)
  await sim.until(a.leave())
  await sim.run(3_000)
  expect(log).toEqual(['c leads', 'c stops', 'a leads', 'a stops', 'c leads'])
})

test('the wait ends with its signal, or when the member leaves', { tags: 'slow' }, async () => {
  const { sim, groups, split } = await open()
  const c = groups[2]
  await split()
  const stop = new AbortController()
  const codes = [{ ...PRIMARY, signal: stop.signal }, PRIMARY]
    .flatMap(options => [runOnce(c, 'key', options), lock(c, 'key', nothing, options)])
    .map(call => call.catch(({ code }) => code.replace('ERR_TUTTI_', '')))
  await sim.run(3_000)
  stop.abort()
  await sim.until(c.leave())
  expect(await Promise.all(codes)).toEqual(['ABORTED', 'ABORTED', 'LEFT', 'LEFT'])
})

test('primaryOnly must be a boolean', async () => {
  const [a] = (await open()).groups
  const options = { primaryOnly: 'false' as never }
  expect(() => runCoordinator(a, options)).toThrow('primaryOnly')
  await expect(runOnce(a, 'key', options)).rejects.toThrow('primaryOnly')
  for (const call of [lock, leader]) await expect(call(a, 'key', nothing, options)).rejects.toThrow('primaryOnly')
})
