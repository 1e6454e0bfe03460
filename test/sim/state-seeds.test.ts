// @module-tag slow

import { expect, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { stateWorkload } from '../../campaigns/workloads/state/run.js'
import { EVERY_CASE, SOAK } from '../tier.js'

const SEEDS = SOAK ? 64 : EVERY_CASE ? 20 : 4

test(`shared state keeps its guarantees in ${SEEDS} seeds`, async () => {
  const { failed, figures } = await runWorkload(stateWorkload(), 1, SEEDS)
  expect(failed).toEqual([])
  if (!SOAK) return
  // Only a third of those seeds have logs, which is too few to draw every fault of a disk.
  const logged = await runWorkload(stateWorkload({ logs: true }), 1, 8)
  expect(logged.failed).toEqual([])
  const situations = Object.keys(figures).filter(name => /^(runs|fault|copies|winners|leases)/.test(name))
  expect(situations.filter(name => figures[name] === 0 && !logged.figures[name])).toEqual([])
  const excused = Object.keys(figures).filter(name => name.startsWith('excused: write'))
  expect(excused.reduce((sum, name) => sum + figures[name], 0)).toBeLessThan(figures['confirmed writes'] / 3)
})

test(`servers without logs keep the map in ${SEEDS} seeds`, async () => {
  const { failed } = await runWorkload(stateWorkload({ servers: 3, logs: false }), 1, SEEDS)
  expect(failed).toEqual([])
})

test('equal seeds give equal histories', async () => {
  const [first, second] = [await stateWorkload().run(3), await stateWorkload().run(3)]
  expect(second.hash).toBe(first.hash)
  expect(second.lines()).toEqual(first.lines())
})
