import type { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { mapWorld } from './map-world.js'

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

test.each(CLAIMS)('%s refuses a key that is still taken', async (_, call, refusal) => {
  const { sim, a, c } = await mapWorld<string>()
  await sim.until(a.map.set('12A', 'ann'))
  await sim.until(c.map.sync())
  expect([await sim.until(call(c.map)), c.map.get('12A')]).toEqual([refusal, 'ann'])
})
