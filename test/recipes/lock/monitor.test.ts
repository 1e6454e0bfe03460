import type { Group } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { expect, test, vi } from 'vitest'
import { mapWorld } from '../../setup/maps.js'

async function lockWorld() {
  const { sim, ...world } = await mapWorld()
  const [a, b, c] = [world.a.group, world.b.group, world.c.group]
  const [waits, warnings]: string[][] = [[], []]
  for (const group of [a, b, c]) {
    const { name } = group.self
    group.on('waiting', ({ call, reason, members, remedy }) =>
      waits.push(`${name} ${call} ${reason} [${members}] ${remedy}`),
    )
    vi.spyOn(group.internals, 'warn').mockImplementation((code, text) => void warnings.push(`${name} ${code} ${text}`))
    await sim.until(lock(group, 'first', () => {}))
  }
  const nest = (group: Group, outer: string, inner: string) =>
    void lock(group, outer, () => sim.sleep(50).then(() => lock(group, inner, () => {})))
  return { sim, a, b, c, waits, warnings, nest }
}

test('calls that wait long for a lock are reported once, with its holder', { tags: 'slow' }, async () => {
  const { sim, a, b, waits, warnings } = await lockWorld()
  for (const ms of [1_500, 6_000]) {
    void lock(a, 'report', () => sim.sleep(ms))
    await sim.run(10)
    await sim.until(Promise.all([a, b, b].map(group => lock(group, 'report', () => {}))))
  }
  expect(waits.sort()).toEqual([
    expect.stringMatching(/^a lock held \[a\] a holds the lock "report".*not reentrant/),
    expect.stringMatching(/^b lock held \[a\] a holds the lock "report"/),
  ])
  expect(warnings).toEqual([])
})

test.each(['ab', 'abc', 'aa'])(
  'a cycle through %s gets one warning for each of its calls',
  { tags: 'slow' },
  async names => {
    const world = await lockWorld()
    const members = [...names] as ('a' | 'b' | 'c')[]
    const next = (i: number) => (i + 1) % members.length
    for (const [i, name] of members.entries()) world.nest(world[name], `${i}`, `${next(i)}`)
    await world.sim.run(8_000)
    expect(world.warnings.map(text => text.split(' possible')[0]).sort()).toEqual(
      members.map(name => `${name} TUTTI_LOCK_CYCLE`),
    )
    for (const [i, name] of members.entries())
      expect(world.warnings[0]).toContain(`${name} holds "${i}" and waits for "${next(i)}"`)
  },
)

test('a standby leader is not reported, and closes no cycle', async () => {
  const { sim, a, b, waits, warnings } = await lockWorld()
  void leader(a, 'chief', () => {})
  void lock(b, 'report', () => sim.sleep(6_000))
  await sim.run(50)
  void leader(b, 'chief', () => {})
  await sim.until(lock(a, 'report', () => {}))
  expect([waits, warnings]).toEqual([[expect.stringContaining('b holds the lock "report"')], []])
})

test('busy members that queue for two locks without nesting them get no warning', { tags: 'slow' }, async () => {
  const { sim, a, b, warnings } = await lockWorld()
  const work = async (group: Group, name: string) => {
    for (let i = 0; i < 3; i++) await lock(group, name, () => sim.sleep(900))
  }
  await sim.until(Promise.all([a, b, a, b].flatMap(group => [work(group, 'x'), work(group, 'y')])))
  expect(warnings).toEqual([])
})
