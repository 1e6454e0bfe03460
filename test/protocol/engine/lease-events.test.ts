import { describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

/** A timer fires on the tick after its deadline. */
const TICK_MS = 1
/** A member without a lease evaluates it at this interval. */
const UPDATE_MS = 50

// `hasQuorum` is computed when it is read. The event 'quorum', like the loss of a lock, needs a full turn.
describe.each([
  ['by default', {}],
  ['with servers', { servers: 3 }],
  ['with logs', { servers: 3, log: { dir: 'log' } }],
])('%s', (_, options) => {
  test.each([
    ['an idle member', Number.POSITIVE_INFINITY],
    ['a subscriber', 7],
  ])('%s reports in time that its lease begins, ends and begins again', { tags: 'slow' }, async (_, intervalMs) => {
    for (const seed of [1, 2, 3]) {
      const sim = new Simulation({ seed })
      // With this timeout nobody is suspected, which would cause full turns.
      const join = (name: string) => sim.join('feed', { name, failureTimeoutMs: 10_000, ...options })
      const groups = await Promise.all(['a', 'b', 'c'].map(join))
      for (const group of groups) group.on('message', () => {})
      const [a, b] = groups
      let reported = a.hasQuorum
      a.on('quorum', hasQuorum => {
        reported = hasQuorum
      })
      /** Runs for `ms`, and returns for how long the last event was wrong. */
      const staleMs = async (ms: number, hasQuorum: boolean) => {
        let stale = 0
        for (let i = 1; i <= ms; i++) {
          if (i % intervalMs === 0) b.offer('tick')
          await sim.run(1)
          if (reported !== a.hasQuorum) stale++
        }
        expect([a.hasQuorum, reported]).toEqual([hasQuorum, hasQuorum])
        return stale
      }
      expect(await staleMs(2_200 + 61 * seed, true)).toBeLessThanOrEqual(UPDATE_MS + TICK_MS)
      for (const other of 'bc') sim.cut('a', other)
      expect(await staleMs(1_100, false)).toBeLessThanOrEqual(TICK_MS)
      sim.heal()
      expect(await staleMs(500, true)).toBeLessThanOrEqual(UPDATE_MS + TICK_MS)
    }
  })
})
