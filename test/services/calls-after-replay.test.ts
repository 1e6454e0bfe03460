// @module-tag slow

import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

test('a replica that reads its log after an exclusion answers no request from a later state', async () => {
  const sim = new Simulation({ seed: 1 })
  /** By request: the numbers of messages that its handlers had seen. */
  const seen = new Map<string, Set<number>>()
  let answersOfC = 0
  const start = async (name: string) => {
    const group = await sim.join('shop', { name, servers: 3, confirm: 'majority', log: { dir: 'log' } })
    let messages = 0
    group.on('message', () => messages++)
    await group.answer(request => {
      seen.getOrInsert(request.text(), new Set()).add(messages)
      if (name === 'c') answersOfC++
      return ''
    })
    return group
  }
  const [a] = await sim.until(Promise.all([...'abc'].map(start)))
  const heal = sim.partition(['c'])
  await sim.run(2_000)
  for (let i = 0; i < 100; i++) a.offer('missed')
  await sim.run(100)
  heal()
  for (let i = 0; i < 1_000; i++) {
    a.offer('live')
    a.call(`request ${i}`).catch(() => {})
    await sim.run(2)
  }
  expect(answersOfC).toBeGreaterThan(0)
  expect([...seen].filter(([, counts]) => counts.size > 1)).toEqual([])
})
