import { describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

/** The time for which a member can act for the group: `hasQuorum`, the event 'quorum', `signal` and `gone`. */

const NAMES = ['a', 'b', 'c', 'd', 'e']

describe('a member has lost its quorum before the others learn that it is gone', { tags: 'slow' }, () => {
  const cuts: [string, (sim: Simulation, name: string) => void][] = [
    ['is cut off', (sim, name) => void sim.partition([name])],
    ['cannot send', (sim, name) => NAMES.forEach(other => void (other !== name && sim.cut(name, other)))],
    ['cannot receive', (sim, name) => NAMES.forEach(other => void (other !== name && sim.cut(other, name)))],
  ]
  test.each(cuts)('if it %s', async (_, cut) => {
    allowWarnings('TUTTI_EXCLUDED')
    for (const [seed, name] of [...NAMES, ...NAMES].entries()) {
      const sim = new Simulation({ seed })
      const groups = await membersOf(sim, NAMES)
      await sim.run(700 + 31 * seed)
      const [lost] = groups.filter(({ self }) => self.name === name)
      const others = groups.filter(group => group !== lost)
      const log: string[] = []
      lost.on('quorum', hasQuorum => log.push(hasQuorum ? 'quorum' : 'no quorum'))
      const { self } = lost
      const gone = others.map(async group => {
        await group.gone(self)
        log.push('gone')
      })
      cut(sim, name)
      // A further change of the view must not shorten the time.
      await sim.runUntil(() => others[0].view.members.length === NAMES.length - 1)
      await sim.join('orders', { name: 'f', packetBytes: 512 })
      await sim.until(Promise.all(gone))
      expect(log).toEqual(['no quorum', 'gone', 'gone', 'gone', 'gone'])
      sim.heal()
      await sim.runUntil(() => log.length === 6)
      expect(log.at(-1)).toBe('quorum')
      expect(lost.hasQuorum).toBe(true)
    }
  })
})

test('a member that leaves is gone with the next view, and one whose port is refused after its lease', async () => {
  const sim = newWorld()
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  await sim.run(500)
  const { signal } = c
  const startMs = sim.nowMs
  const left = c.leave()
  expect([signal.aborted, c.signal]).toEqual([true, signal])
  await sim.until(a.gone(c.self))
  await sim.until(left)
  expect(sim.nowMs - startMs).toBeLessThan(1_000)
  sim.crash('b')
  await sim.runUntil(() => a.view.members.length === 1)
  const excludedAtMs = sim.nowMs
  await sim.until(a.gone(b.self))
  expect(sim.nowMs - excludedAtMs).toBeCloseTo(1_100, -1)
  const never = expect(a.gone(a.self)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  await sim.until(a.leave())
  await never
  await expect(a.gone(b.self)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
})
