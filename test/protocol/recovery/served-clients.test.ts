import { openGroup } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import { ServedWorld } from '../../setup/served-world.js'
import { byTier, EVERY_CASE } from '../../tier.js'

const FAULTS = {
  stalls: (world, { self }) => world.pause(self.name, 6_000),
  hiccups: (world, { self }) => world.pause(self.name, 2_000),
  dies: (world, { self }) => world.crash(self.name),
  vanishes: (world, { self }) => world.partition([self.name]),
  leaves: (_, group) => group.leave(),
  joins: (world, { self }) => world.client(`${self.name}2`),
}
const PAIRS = Object.keys(FAULTS).flatMap(first => Object.keys(FAULTS).map(second => [first, second]))

describe.each([
  ['in the core', {}, 0],
  ['as followers', { votersMax: 3 }, 1],
])('of six clients %s, four keep their locks and leaderships', (_, options, parity) => {
  // CI has each fault first and second in both kinds of group.
  const some = PAIRS.filter((_, i) => i % 6 === (Math.floor(i / 6) + 1 + parity) % 6)
  test.each(byTier([['vanishes', 'vanishes']], EVERY_CASE ? PAIRS : some))(
    'while one %s and another %s',
    async (first, second) => {
      // The second fault meets the view change of the first.
      const isSilent = first === 'stalls' || first === 'vanishes'
      for (const gapMs of byTier([2_000], [isSilent ? 2_500 : 1], [0, 1, 3, 100, 1_000, 2_000, 2_900, 3_100])) {
        const world = new ServedWorld({ seed: gapMs })
        await world.serve('abc', { failureTimeoutMs: 3_000, ...options })
        const [x, y, ...others] = (await Promise.all([...'xyrstu'].map(name => world.client(name)))).map(c => c.group)
        const signals: AbortSignal[] = []
        for (const group of others) {
          void leader(group, group.self.name, ({ signal }) => signals.push(signal))
          void lock(group, `lock ${group.self.name}`, ({ signal }) => new Promise(() => signals.push(signal)))
        }
        await world.runUntil(() => signals.length === 8)
        const { id } = others[0].view

        let later: unknown
        world.at(world.nowMs + gapMs, () => {
          later = FAULTS[second](world, y)
        })
        const earlier = FAULTS[first](world, x)
        await world.run(gapMs + 7_000)
        await world.until(Promise.all([earlier, later]))
        expect(
          signals.map(({ aborted }) => aborted),
          `${gapMs} ms apart`,
        ).toEqual(Array(8).fill(false))
        expect(others[0].view.id > id).toBe(first !== 'hiccups' || second !== 'hiccups')
      }
    },
  )
})

test('writes go on while a client computes right after its join', async () => {
  const world = new ServedWorld()
  await world.serve('abc', { failureTimeoutMs: 3_000 })
  const map = await world.openMap(await world.client('x'))
  await world.until(map.set('pears', 1))
  await world.until(
    world.start('orders', world.optionsOf('y', { voter: false }), openGroup).then(() => world.pause('y', 2_000)),
  )
  expect(await world.until(map.increment('pears', 1), 500)).toBe(2)
})
