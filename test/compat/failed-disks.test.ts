// @module-tag slow

import { type Group, openGroup } from 'tutti'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE } from './release.js'

test.runIf(hasRelease())(
  `members of ${PREVIOUS_RELEASE} exclude one whose disk hangs, and admit it again`,
  async () => {
    const release = await importRelease<typeof import('tutti')>('tutti')
    const sim = new Simulation({ seed: 1 })
    const groups: Group[] = []
    for (const name of ['a', 'b', 'c']) {
      const open = name === 'c' ? openGroup : release.openGroup
      const group = await sim.until(sim.start('orders', { name, log: { dir: 'log' }, waiting: () => {} }, open))
      groups.push(group.on('message', () => {}))
    }
    const [a, , c] = groups
    const reports: unknown[] = []
    c.on('disk', fault => reports.push(fault)).on('rejoining', (_, reason) => reports.push(reason))
    c.on('recovered', ({ removed }) => removed && reports.push(removed))
    await sim.run(1_000)
    sim.disk('c', 'log').hang()
    await sim.until(a.send('one', { durable: true }))
    await sim.runUntil(() => a.view.members.length === 2, 8_000)
    await sim.until(a.send('two', { durable: true }))
    sim.disk('c', 'log').resume()
    await sim.runUntil(() => a.view.members.filter(({ voter }) => voter).length === 3, 5_000)
    expect(reports).toEqual(['hung', 'disk', null])
  },
)
