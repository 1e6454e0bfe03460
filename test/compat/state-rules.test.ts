// @module-tag slow

// The previous release accepts mistakes in a state machine that this one refuses.

import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

const logger = pino({ enabled: false })
const log = { dir: 'log' }
const members = { a: 'a', b: 'b', c: 'c', d: 'd' }

/** The change 'mistake' returns a number. The next change begins a new list, which tells what it has found. */
const ORDERS = {
  initial: () => [],
  apply(orders, change) {
    if (change === 'mistake') return orders.push(change)
    return Array.isArray(orders) ? [...orders, change] : [`replaced by ${orders}`]
  },
}

async function groupOf(names: string, optionsOf: (name: string) => object, machine: object) {
  const older = await loadRelease(buildRelease(PREVIOUS_RELEASE))
  const sim = new Simulation()
  const copies = {}
  async function start(name: string, open = undefined) {
    const group = await sim.launch(name, 'g', { name, logger, ...optionsOf(name) }, open)
    copies[name] = await group.on('error', () => {}).replicate('orders', machine)
  }
  async function upgrade(upgraded: string) {
    for (const name of upgraded) sim.crash(name)
    await sim.until(Promise.all([...upgraded].map(name => start(name))))
    await sim.run(3_000)
  }
  await sim.until(Promise.all([...names].map(name => start(name, older.openGroup))))
  return { sim, copies, upgrade, states: () => Object.values(copies).map(({ state }) => state) }
}

describe.runIf(hasRelease(PREVIOUS_RELEASE)).each([
  ['with logs', 'abc', () => ({ servers: 3, log })],
  ['in a Byzantine group', 'abcd', key => ({ receive: false, log, byzantine: { key, members } })],
])('%s', (_, names, optionsOf) => {
  test('a number replaces the state until all members are upgraded, and every replay agrees', async () => {
    const { sim, copies, upgrade, states } = await groupOf(names, optionsOf, ORDERS)
    const expectAll = (state: unknown) => expect(states()).toEqual([...names].map(() => state))
    async function mistake() {
      await sim.until(copies.a.send('mistake').catch(() => {}))
      await sim.until(copies.a.send('figs'))
      await sim.run(600)
    }
    await sim.until(copies.a.send('apples'))
    await mistake()
    await upgrade('a')
    expectAll(['replaced by 2'])
    await sim.until(copies.a.send('pears'))
    await mistake()
    expectAll(['replaced by 3'])
    for (const name of names.slice(1)) await upgrade(name)
    await mistake()
    expectAll(['replaced by 3', 'mistake', 'figs'])
    await upgrade(names)
    expectAll(['replaced by 3', 'mistake', 'figs'])
  })

  test('a state whose initial value was never recorded still opens', async () => {
    class Counter {
      count = 0
    }
    const machine = { initial: () => ({ counter: new Counter() }), apply: ({ counter }) => void counter.count++ }
    const { sim, copies, upgrade, states } = await groupOf(names, optionsOf, machine)
    await sim.until(copies.a.send(1))
    await upgrade(names)
    await sim.until(copies.a.send(1))
    await sim.run(600)
    expect(states().map(({ counter }) => counter.count)).toEqual([...names].map(() => 2))
  })
})
