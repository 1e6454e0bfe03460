import type { Group } from 'tutti'
import { type Lease, leader } from 'tutti/leader'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** Members that stand for one leadership. The work returns at once, as if it had started a timer. */
async function candidates(...names: string[]) {
  const sim = newWorld()
  const groups = await membersOf(sim, names)
  await sim.run(500)
  const leading = new Set<string>()
  const log: string[] = []
  const tokens: bigint[] = []
  const work = (group: Group) => {
    const { name } = group.self
    return ({ signal, token }: Lease) => {
      expect(leading.size).toBe(0)
      leading.add(name)
      log.push(name)
      tokens.push(token)
      signal.addEventListener('abort', () => leading.delete(name))
    }
  }
  return { sim, groups, leading, log, tokens, work }
}

test('one member leads, and the next one follows when it is gone, also after a return', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, groups, leading, log, tokens, work } = await candidates('a', 'b', 'c')
  const terms: Promise<void>[] = []
  for (const group of groups) {
    terms.push(leader(group, 'invoices', work(group)))
    await sim.run(50)
  }
  await sim.run(1_000)
  expect(log).toEqual(['a'])
  sim.partition(['a'], ['b', 'c'])
  await sim.runUntil(() => leading.has('b'))
  sim.heal()
  await sim.runUntil(() => groups[1].view.members.length === 3)
  await sim.until(Promise.all([groups[1].leave(), terms[1]]))
  await sim.runUntil(() => leading.has('c'))
  sim.crash('c')
  leading.clear()
  await sim.runUntil(() => leading.has('a'))
  expect(log).toEqual(['a', 'b', 'c', 'a'])
  expect(tokens).toEqual(tokens.toSorted((x, y) => (x < y ? -1 : 1)))
  expect(new Set(tokens).size).toBe(4)
})

test('a member that resigns hands over when its work has settled', { tags: 'slow' }, async () => {
  const { sim, groups, leading, log, work } = await candidates('a', 'b')
  const resignation = new AbortController()
  const end = async ({ signal }: Lease) => {
    await new Promise(resolve => signal.addEventListener('abort', resolve))
    await sim.sleep(300)
    log.push('a has cleaned up')
    signal.throwIfAborted()
  }
  const term = leader(groups[0], 'invoices', end, resignation)
  await sim.run(100)
  const next = leader(groups[1], 'invoices', work(groups[1]))
  await sim.run(1_000)
  expect(log).toEqual([])
  resignation.abort()
  await sim.until(term)
  await sim.runUntil(() => leading.has('b'))
  expect(log).toEqual(['a has cleaned up', 'b'])
  await sim.until(Promise.all([groups[1].leave(), next]))
})

test('if the work fails, the caller gets the error, and the next member leads', { tags: 'slow' }, async () => {
  const { sim, groups, leading, log, work } = await candidates('a', 'b')
  const term = leader(groups[0], 'invoices', async () => {
    log.push('a fails')
    await sim.sleep(500)
    throw new Error('no database')
  })
  await sim.run(100)
  leader(groups[1], 'invoices', work(groups[1])).catch(() => {})
  await expect(sim.until(term)).rejects.toThrow('no database')
  await sim.runUntil(() => leading.has('b'))
  expect(log).toEqual(['a fails', 'b'])
})

test('the error of a join that fails reaches the caller', async () => {
  const joining = Promise.reject(new Error('no network'))
  await expect(leader(joining, 'invoices', () => {})).rejects.toThrow('no network')
})
