// @module-tag slow

import { lock } from 'tutti/lock'
import { afterEach, expect, test, vi } from 'vitest'
import { LOCK_MACHINE } from '../../../src/services/machines/lock.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)
afterEach(() => vi.restoreAllMocks())

const range = length => Array.from({ length }, (_, i) => i)

/** Counts how often a field of any claim is read. */
function countReads() {
  const counter = { reads: 0 }
  const { apply } = LOCK_MACHINE
  vi.spyOn(LOCK_MACHINE, 'apply').mockImplementation((queues, change, origin) => {
    apply(queues, change, origin)
    const claim = change.isFree === false && queues.get(change.name).claims.at(-1)
    if (!claim || Object.getOwnPropertyDescriptor(claim, 'id').get) return
    const get = value => () => ++counter.reads && value
    for (const [key, value] of Object.entries(claim)) Object.defineProperty(claim, key, { get: get(value) })
  })
  return counter
}

test.each([
  ['wait', {}],
  ['do not wait', { ifAvailable: true }],
])('ten times as many callers that %s take about ten times the work', async (_, options) => {
  const counter = countReads()
  const readsFor = async count => {
    const sim = newWorld()
    const groups = await membersOf(sim, ['a', 'b'])
    for (const group of groups) await sim.until(lock(group, 'stock', () => {}))
    await sim.run(100)
    counter.reads = 0
    await sim.until(Promise.all(range(count).map(i => lock(groups[i % 2], 'stock', () => sim.sleep(1), options))))
    return counter.reads
  }
  const [few, many] = [await readsFor(40), await readsFor(400)]
  expect(few).toBeGreaterThan(40)
  expect(many).toBeLessThan(15 * few)
})

test('the claims of a dead member go before they reach the head of the queue', async () => {
  const apply = vi.spyOn(LOCK_MACHINE, 'apply')
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
  for (const group of [a, b]) {
    void lock(group, 'stock', () => new Promise(() => {}))
    await sim.run(500)
  }
  const owners = () => apply.mock.lastCall[0].get('stock').claims.map(({ by }) => by)
  expect(owners()).toEqual([a.self.incarnation, b.self.incarnation])
  sim.crash('b')
  await sim.run(5_000)
  expect(owners()).toEqual([a.self.incarnation])
})
