// @module-tag slow

// Release 0.10 accepted mistakes in a state machine that are refused now. Its logs must replay as they were written.

import { pino } from 'pino'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { installArchive } from './archives.js'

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

class Counter {
  count = 0
}

/** The initial state has an instance of a class, so 0.10 has not recorded it. */
const COUNTER = { initial: () => ({ counter: new Counter() }), apply: ({ counter }) => void counter.count++ }

describe.each([
  ['mistakes', 'abc', () => ({ servers: 3, log })],
  ['byzantine-mistakes', 'abcd', key => ({ receive: false, log, byzantine: { key, members } })],
])('%s', (archive, names, optionsOf) => {
  /** Starts all members, and resolves with their copies. */
  async function open(sim: Simulation, state: string, machine: object) {
    const start = async (name: string) => {
      const group = await sim.launch(name, 'g', { name, logger, ...optionsOf(name) })
      return group.on('error', () => {}).replicate(state, machine)
    }
    const copies = await sim.until(Promise.all([...names].map(start)))
    await sim.run(3_000)
    return copies
  }

  const everywhere = (state: unknown) => [...names].map(() => state)
  const statesOf = (copies: { state: unknown }[]) => copies.map(({ state }) => state)

  test('a number has replaced the state in the log, but no longer does, and every replay agrees', async () => {
    const sim = new Simulation()
    installArchive(sim, archive)
    const copies = await open(sim, 'orders', ORDERS)
    expect(statesOf(copies)).toEqual(everywhere(['replaced by 2']))
    await sim.until(copies[0].send('mistake').catch(() => {}))
    await sim.until(copies[0].send('figs'))
    await sim.run(600)
    const after = everywhere(['replaced by 2', 'mistake', 'figs'])
    expect(statesOf(copies)).toEqual(after)
    for (const name of names) sim.crash(name)
    expect(statesOf(await open(sim, 'orders', ORDERS))).toEqual(after)
  })

  test('a state whose initial value was never recorded still opens', async () => {
    const sim = new Simulation()
    installArchive(sim, archive)
    const copies = await open(sim, 'counter', COUNTER)
    await sim.until(copies[0].send(1))
    await sim.run(600)
    expect(statesOf(copies)).toEqual(everywhere({ counter: { count: 2 } }))
  })
})
