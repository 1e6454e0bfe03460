import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf } from '../setup/world.js'

test('sim.timeout aborts in simulated time, and withdraws a write that waits for a quorum', async () => {
  const sim = new Simulation({ seed: 1 })
  const groups = await Promise.all([...'abc'].map(name => sim.join('g', { name, servers: 3, waiting() {} })))
  const [map] = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'm'))))
  const heal = sim.partition(['a'], ['b'], ['c'])
  await sim.run(5_000)
  const [startMs, signal] = [sim.nowMs, sim.timeout(700)]
  await expect(sim.until(map.set('k', 1, { signal }))).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  expect([Math.round(sim.nowMs - startMs), signal.reason.name]).toEqual([700, 'TimeoutError'])
  heal()
  await sim.until(map.sync())
  expect(map.has('k')).toBe(false)
  expect(() => sim.timeout(-1)).toThrow(RangeError)
})

test('sim.close aborts the signals of running and crashed members, which sim.crash does not', async () => {
  const signals: AbortSignal[] = []
  const left: string[] = []
  const hold = ({ signal }) => new Promise(() => signals.push(signal))
  {
    await using sim = new Simulation({ seed: 1 })
    const groups = await membersOf(sim, ['a', 'b', 'c'], { exitOnFailure: true, quorumMin: 1 })
    for (const group of groups) {
      group.on('left', () => left.push(group.self.name))
      void leader(group, 'mail', hold)
      await sim.runUntil(() => signals.length === 1)
    }
    sim.crash('a')
    void lock(groups[2], 'file', hold)
    await sim.runUntil(() => signals.length === 3)
    signals.push(...groups.map(({ signal }) => signal))
    expect(signals.filter(({ aborted }) => aborted)).toEqual([])
  }
  expect([signals.filter(({ aborted }) => !aborted), left]).toEqual([[], []])
})

test('a closed simulation starts no member', async () => {
  const sim = new Simulation({ seed: 1 })
  await sim.close()
  await expect((async () => sim.join('g', { name: 'a' }))()).rejects.toThrow('closed')
})
