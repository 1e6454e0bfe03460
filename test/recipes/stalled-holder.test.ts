import type { Group, JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf } from '../setup/world.js'

/** The holder of a lock stalls, in a group whose `failureTimeoutMs` is raised. */

const TIMEOUT_MS = 10_000
const PATIENT = { failureTimeoutMs: TIMEOUT_MS, waiting() {} }

interface Tenure {
  fromMs?: number
  untilMs?: number
}

/** Holds the lock until its signal aborts. */
function hold(sim: Simulation, group: Group): Tenure {
  const tenure: Tenure = {}
  lock(group, 'report', async ({ signal }) => {
    tenure.fromMs = sim.nowMs
    await new Promise(resolve => signal.addEventListener('abort', resolve))
    tenure.untilMs = sim.nowMs
  }).catch(() => {})
  return tenure
}

/** The last member holds the lock, and the first one waits for it. */
async function start(seed: number, names = 'abc', options: JoinOptions = PATIENT) {
  const sim = new Simulation({ seed })
  const groups = await membersOf(sim, [...names], options)
  const holder = groups.at(-1)!
  const held = hold(sim, holder)
  await sim.runUntil(() => held.fromMs !== undefined)
  const next = hold(sim, groups[0])
  await sim.run(500 + 70 * seed)
  const { name } = holder.self
  const cutOff = () => sim.partition([name], [...names.slice(0, -1)])
  return { sim, holder, name, held, next, cutOff }
}

describe.each<[string, string, JoinOptions]>([
  ['one of three voters', 'abc', {}],
  ['the junior of two', 'ab', {}],
  ['a server', 'abc', { quorumMin: 2 }],
  ['a follower', 'abcde', { votersMax: 3 }],
])('%s', (_, names, more) => {
  const options = { ...PATIENT, ...more }

  test('keeps its lock through stalls below the timeout', { tags: 'slow' }, async () => {
    const { sim, name, held, next } = await start(1, names, options)
    for (const ms of [700, 1_500, 0.9 * TIMEOUT_MS - 500, 1_100, 3_000]) {
      sim.pause(name, ms)
      await sim.run(ms + 1_000)
    }
    expect([held.untilMs, next.fromMs]).toEqual([undefined, undefined])
  })

  test('stops within a second if it is cut off', async () => {
    const { sim, held, cutOff } = await start(2, names, options)
    cutOff()
    await sim.run(1_000)
    expect(held.untilMs).toBeDefined()
  })

  test('stops within a second after a stall in which it was cut off', { tags: 'slow' }, async () => {
    const { sim, name, held, cutOff } = await start(3, names, options)
    cutOff()
    sim.pause(name, 4_000)
    await sim.run(5_000)
    expect(held.untilMs).toBeDefined()
  })
})

test('a holder keeps its lock through a stall that delays a view change', { tags: 'slow' }, async () => {
  const { sim, name, held } = await start(4, 'abc', { ...PATIENT, quorumMin: 2 })
  sim.pause(name, 3_000)
  await sim.join('orders', { name: 'd', packetBytes: 512, ...PATIENT })
  await sim.run(2_000)
  expect(held.untilMs).toBeUndefined()
})

test('a holder keeps its lock if it runs for only a tenth of the time', { tags: 'slow' }, async () => {
  const { sim, name, held } = await start(5)
  for (let i = 0; i < 20; i++) {
    sim.pause(name, 900)
    await sim.run(1_000)
  }
  expect(held.untilMs).toBeUndefined()
})

test('a holder that is cut off and keeps stalling stops before the next one begins', async () => {
  const { sim, name, held, next, cutOff } = await start(6)
  cutOff()
  while (next.fromMs === undefined) {
    sim.pause(name, 495)
    await sim.run(500)
  }
  expect(held.untilMs).toBeLessThan(next.fromMs)
})

test('a member has no quorum after a stall until it has renewed its lease', { tags: 'slow' }, async () => {
  const { sim, name, holder, held } = await start(7)
  const quorums: boolean[] = []
  holder.on('quorum', hasQuorum => quorums.push(hasQuorum))
  sim.pause(name, 3_000)
  await sim.run(4_000)
  expect([quorums, held.untilMs]).toEqual([[false, true], undefined])
})

test.each([
  ['the default timeout', { waiting() {} }, 1_200],
  ['a raised one', PATIENT, TIMEOUT_MS + 200],
])('a stall beyond %s ends the lock at once', { tags: 'slow' }, async (_, options, ms) => {
  const { sim, name, held, cutOff } = await start(8, 'abc', options)
  cutOff()
  sim.pause(name, ms)
  await sim.run(ms + 1)
  expect(held.untilMs).toBeDefined()
})

test('a holder that is cut off stops before restarted servers with a shorter timeout grant its lock', {
  tags: 'slow',
}, async () => {
  const { sim, held, cutOff } = await start(9, 'abc', { ...PATIENT, quorumMin: 2 })
  cutOff()
  for (const name of 'ab') sim.crash(name)
  const [a] = await Promise.all([...'ab'].map(name => sim.join('orders', { name, quorumMin: 2, waiting() {} })))
  const next = hold(sim, a)
  await sim.runUntil(() => next.fromMs !== undefined)
  expect(held.untilMs).toBeLessThan(next.fromMs!)
})
