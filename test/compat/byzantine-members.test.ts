// @module-tag slow

import { pino } from 'pino'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

const logger = pino({ enabled: false })

test.runIf(hasRelease(PREVIOUS_RELEASE))(
  'a group of the previous release is upgraded one by one, and its copies stay equal',
  async () => {
    const older = await loadRelease(buildRelease(PREVIOUS_RELEASE))
    const sim = new Simulation()
    const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
    const [copies, errors] = [{}, []]
    const machine = {
      initial: () => ({ account: { cents: 0 }, payers: [] }),
      apply(state, { shares }, { from }) {
        state.account.cents++
        state.payers.push({ name: from.name, note: undefined })
        if (shares) state.alias = state.account
      },
    }
    async function start(name, open = undefined) {
      const byzantine = { key: name, members, checkpointBytes: 262_144 }
      const group = await sim.launch(name, 'g', { name, receive: false, logger, log: { dir: 'log' }, byzantine }, open)
      copies[name] = await group.on('error', error => errors.push(error)).replicate('ledger', machine)
    }
    async function pay(shares = false) {
      for (const copy of Object.values(copies)) await sim.until(copy.send({ shares, padding: 'x'.repeat(25_000) }))
      await sim.run(600)
      for (const { state } of Object.values(copies)) expect([state, errors]).toEqual([copies.a.state, []])
    }
    await sim.until(Promise.all([...'abcd'].map(name => start(name, older.openGroup))))
    // The first member is also rolled back once.
    for (const [name, open] of [['a'], ['b'], ['a', older.openGroup], ['c'], ['d'], ['a']]) {
      await pay()
      sim.crash(name)
      await sim.until(start(name, open))
    }
    await pay()
    await pay(true)
    await pay()
    sim.crash('b')
    await sim.until(start('b'))
    await pay()
    expect(copies.b.state.alias.cents).toBe(40)
  },
)
