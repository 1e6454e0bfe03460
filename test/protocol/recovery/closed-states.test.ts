// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { expect, test, vi } from 'vitest'
import { LoggedWorld } from '../../setup/logged-world.js'

const DAYS = Array.from({ length: 30 }, (_, day) => day)

test('checkpoints and new maps read the log no more often for many closed maps than for one', async () => {
  const world = new LoggedWorld()
  const opening = vi.spyOn(world.disk('a', 'log'), 'open')
  let { group } = await world.spawn('a')
  const log = await opening.mock.results[0].value
  const [read, load] = [vi.spyOn(log, 'read'), vi.spyOn(log, 'load')]
  const open = (day: number) => world.until(ReplicatedMap.open<number>(group, `day ${day}`))
  async function write(days: number[], key: string): Promise<void> {
    for (const day of days) {
      const map = await open(day)
      await world.until(map.set(key, day))
      map.close()
    }
  }
  await write(DAYS, 'first')
  await world.until(group.checkpoint())
  await write(
    DAYS.filter(day => day % 3 === 1),
    'second',
  )
  load.mockClear()
  await world.until(group.checkpoint())
  expect(read.mock.calls.length).toBeLessThanOrEqual(4)
  expect(load.mock.calls.length).toBeLessThanOrEqual(4)

  world.cutPower('a')
  group = (await world.spawn('a')).group
  for (const day of DAYS) expect([...(await open(day)).values()]).toEqual(day % 3 === 1 ? [day, day] : [day])
})
