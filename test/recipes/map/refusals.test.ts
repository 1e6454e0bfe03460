import type { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { mapWorld } from '../../setup/maps.js'

function claim(owner: string | undefined): string {
  if (owner !== undefined) throw new Error(`taken by ${owner}`)
  return 'bob'
}

const CLAIMS: [string, (map: ReplicatedMap<string>) => Promise<unknown>, refusal: unknown][] = [
  ['add', map => map.add('12A', 'bob'), false],
  ['update', map => map.update('12A', claim).catch(error => error.message), 'taken by ann'],
]

test.each(CLAIMS)('%s does not refuse a key that was deleted while its member was away', async (_, call) => {
  const { sim, exclude, a, c } = await mapWorld<string>()
  await sim.until(a.map.set('12A', 'ann'))
  await sim.until(c.map.sync())
  const bringBack = await exclude('c')
  await sim.until(a.map.delete('12A'))
  const claimed = call(c.map)
  await bringBack()
  await sim.until(claimed)
  expect(c.map.get('12A')).toBe('bob')
})

test.each(CLAIMS)('%s refuses a key that is still taken', { tags: 'slow' }, async (_, call, refusal) => {
  const { sim, a, c } = await mapWorld<string>()
  await sim.until(a.map.set('12A', 'ann'))
  await sim.until(c.map.sync())
  expect([await sim.until(call(c.map)), c.map.get('12A')]).toEqual([refusal, 'ann'])
})

test('an update that keeps losing races on a slow network says so', { tags: 'slow' }, async () => {
  const { sim, a, c } = await mapWorld<number>({ failureTimeoutMs: 5_000 })
  const reasons: string[] = []
  c.group.on('waiting', ({ reason }) => reasons.push(reason))
  sim.impair({ delayMs: [300, 300] }, { from: 'c' })
  const updating = c.map.update('n', (n = 0) => n + 1)
  for (let i = 0; i < 40; i++) await Promise.all([void a.map.set('n', 100), sim.run(100)])
  expect(await sim.until(updating)).toBe(101)
  expect(reasons).toEqual(['conflict'])
})
