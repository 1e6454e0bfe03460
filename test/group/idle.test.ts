// @module-tag slow

import { Simulation } from 'tutti/sim'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Engine } from '../../src/protocol/engine/engine.js'
import { SimClock } from '../../src/sim/sim-clock.js'
import { otherSimulationsEnd } from '../setup/other-simulations.js'
import { membersOf } from '../setup/world.js'

/** What a member does while nothing is sent, and that it notices failures as quickly as a busy one. */

const NAMES = ['a', 'b', 'c']
const SECONDS = 5
/** Moments within the interval of the heartbeats. */
const PHASES_MS = [0, 40, 80, 120, 160]

async function idleGroup(seed = 1, idleMs = 0) {
  const sim = new Simulation({ seed })
  const groups = await membersOf(sim, NAMES)
  await sim.run(2_000 + idleMs)
  return { sim, groups }
}

/** Timers, full turns of the engine and packets of the average member in a second. */
async function ratesIn(sim: Simulation) {
  await otherSimulationsEnd()
  const [timers, turns] = [vi.spyOn(SimClock.prototype, 'fire'), vi.spyOn(Engine.prototype, 'endTurn')]
  onTestFinished(() => void vi.restoreAllMocks())
  const { packets } = sim.traffic
  await sim.run(1_000 * SECONDS)
  const rateOf = (count: number) => count / SECONDS / NAMES.length
  return {
    timers: rateOf(timers.mock.calls.length),
    turns: rateOf(turns.mock.calls.length),
    packets: rateOf(sim.traffic.packets - packets),
  }
}

describe('an idle member of three', () => {
  test('sends three packets five times a second, and takes full turns only for heartbeats', async () => {
    const { timers, turns, packets } = await ratesIn((await idleGroup()).sim)
    expect(packets).toBeLessThan(17)
    expect(timers).toBeLessThan(16)
    expect(turns).toBeLessThan(18)
  })

  test('sends its heartbeats when the senior does, also after a stall', async () => {
    const { sim } = await idleGroup()
    sim.pause('b', 270)
    await sim.run(1_000)
    const times = new Set<number>()
    const ignore = () => false
    sim.tap({
      onSent: () => times.add(sim.nowMs),
      withholds: ignore,
      onMissed: ignore,
      onMisdirected: ignore,
      onCarried: ignore,
    })
    await sim.run(1_000 * SECONDS)
    const bursts = [...times].filter((atMs, i, all) => i === 0 || atMs - all[i - 1] > 5)
    expect(bursts.length / SECONDS).toBeLessThan(11)
  })

  test.each([
    ['a crashed one within 130 ms', false, 0, 130],
    ['a silent one after 500 to 630 ms', true, 495, 630],
  ])('excludes %s', async (_, isSilent, msMin, msMax) => {
    for (const [seed, phaseMs] of PHASES_MS.entries()) {
      const { sim, groups } = await idleGroup(seed, phaseMs)
      const [victim] = groups.splice(seed % NAMES.length, 1)
      const startMs = sim.nowMs
      sim.crash(victim.self.name, { isSilent })
      await sim.runUntil(() => groups.every(({ view }) => view.members.length === 2))
      expect(sim.nowMs - startMs).toBeGreaterThan(msMin)
      expect(sim.nowMs - startMs).toBeLessThan(msMax)
    }
  })

  test('reports the next leader as soon as the lease of a silent one has ended', async () => {
    for (const [seed, phaseMs] of PHASES_MS.entries()) {
      const { sim, groups } = await idleGroup(seed, phaseMs)
      const [, b] = groups
      let reportedAtMs = 0
      b.on('leader', leader => {
        if (leader?.name === 'b') reportedAtMs = sim.nowMs
      })
      sim.crash('a', { isSilent: true })
      await sim.runUntil(() => b.view.members.length === 2)
      const viewAtMs = sim.nowMs
      await sim.runUntil(() => reportedAtMs > 0)
      expect(reportedAtMs - viewAtMs).toBeGreaterThanOrEqual(1_099)
      expect(reportedAtMs - viewAtMs).toBeLessThan(1_155)
    }
  })

  test('knows that it has no quorum when it resumes from a suspension', async () => {
    for (const [seed, phaseMs] of PHASES_MS.entries()) {
      const { sim, groups } = await idleGroup(seed, phaseMs)
      const [a] = groups
      // No packet waits for it, so a timer begins its first turn.
      sim.partition(['a'])
      await sim.run(2)
      sim.suspend('a', 3_000)
      await sim.run(3_105)
      expect(a.hasQuorum).toBe(false)
    }
  })
})
