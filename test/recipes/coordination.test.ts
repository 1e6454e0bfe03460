import { getEventListeners } from 'node:events'
import { leader } from 'tutti/leader'
import { type Lease, lock } from 'tutti/lock'
import { runOnce } from 'tutti/run-once'
import { expect, test, vi } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

async function open() {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'], { waiting() {} })
  await sim.run(500)
  return { sim, groups, a: groups[0] }
}

test('the first calls give up by their signal, and leave other calls waiting', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, a } = await open()
  sim.partition(['a'])
  await sim.run(2_000)
  const stop = new AbortController()
  const work = vi.fn()
  const calls = [lock(a, 'k', work, stop), runOnce(a, 'k', stop), leader(new Promise(() => {}), 'k', work, stop)]
  const results = Promise.all(calls.map(call => call.catch(error => error.name)))
  const patient = Promise.all([lock(a, 'k', () => a.hasQuorum), runOnce(a, 'k')])
  await sim.run(100)
  stop.abort()
  expect(await sim.until(results, 1_000)).toEqual(['AbortError', 'AbortError', undefined])
  sim.heal()
  expect(await sim.until(patient)).toEqual([true, true])
  expect(work).not.toHaveBeenCalled()
})

test('finished calls leave no listeners, and their leases follow no signal', { tags: 'slow' }, async () => {
  const { sim, a } = await open()
  const stop = new AbortController()
  const [lease] = await sim.until(Promise.all([lock(a, 'k', lease => lease, stop), runOnce(a, 'k', stop)]))
  expect(getEventListeners(stop.signal, 'abort')).toEqual([])
  await sim.until(a.leave())
  expect(lease.signal.aborted).toBe(false)
})

test('objects as names are refused', async () => {
  const { a } = await open()
  const name = new Date() as never
  for (const call of [() => lock(a, name, () => {}), () => leader(a, name, () => {}), () => runOnce(a, name)])
    await expect(call()).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})

test('a number and its text name one lock, even after the crash of a member that claimed both', {
  tags: 'slow',
}, async () => {
  const { sim, groups } = await open()
  const names = [42, '42', 42n] as string[]
  for (const name of names) void lock(groups[2], name, () => new Promise(() => {}))
  await sim.run(100)
  let holders = 0
  let lastToken = 0n
  const work = async ({ token }: Lease) => {
    expect(++holders).toBe(1)
    expect(token).toBeGreaterThan(lastToken)
    lastToken = token
    await sim.sleep(10)
    holders--
  }
  const calls = Promise.all([...names, ...names].map((name, i) => lock(groups[i % 2], name, work)))
  await sim.run(100)
  expect(lastToken).toBe(0n)
  sim.crash('c')
  await sim.until(calls)
})

test.each([200, 600, 1_000, 1_500, 5_000])(
  'a member whose turn comes during a pause of %i ms starts only with a quorum',
  { tags: 'slow' },
  async ms => {
    allowWarnings('TUTTI_EXCLUDED')
    const { sim, a, groups } = await open()
    const first = lock(a, 'k', () => sim.sleep(150))
    await sim.run(50)
    const second = lock(groups[1], 'k', () => groups[1].hasQuorum)
    await sim.run(50)
    sim.pause('b', ms)
    expect(await sim.until(Promise.all([first, second]))).toEqual([undefined, true])
  },
)
