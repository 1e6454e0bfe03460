// @module-tag slow

import { pino } from 'pino'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE, V0_2, V0_5 } from './release.js'

const logger = pino({ enabled: false })

test.runIf(hasRelease(V0_2))(
  'a member of 0.2 is named in the way of a change, and can itself be replaced',
  async () => {
    const older = await loadRelease(buildRelease(V0_2))
    const sim = new Simulation()
    const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
    const start = (
      name: string,
      list: Record<string, string>,
      open = undefined as typeof older.openGroup | undefined,
    ) =>
      sim.launch(list[name], 'g', { name, receive: false, logger, byzantine: { key: list[name], members: list } }, open)
    const [, ...others] = await sim.until(
      Promise.all([...'abcd'].map(name => start(name, members, name === 'a' ? older.openGroup : undefined))),
    )
    await expect(others[0].reconfigure({ members: { ...members, d: 'new d' } })).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringMatching(/^a runs a release before 0\.3\.0.*upgrade/),
    })
    const next = { ...members, a: 'new a' }
    await sim.until(Promise.all(others.map(group => group.reconfigure({ members: next }))))
    const fresh = await sim.until(start('a', next))
    await sim.until(fresh.send('hello'))
    expect(fresh.view.id).toBe(2)
  },
)

const UPGRADED = [PREVIOUS_RELEASE, V0_5] as const

test.runIf(UPGRADED.every(hasRelease)).each(UPGRADED)(
  'a group of %s is upgraded one by one, and its copies stay equal',
  async commit => {
    const older = await loadRelease(buildRelease(commit))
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
