// @module-tag slow

import { pino } from 'pino'
import { loadRelease, Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { buildRelease, hasRelease, V0_2 } from './release.js'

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
