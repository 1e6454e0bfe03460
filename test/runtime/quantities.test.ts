import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { asBytes, asMs, asRate } from '../../src/base/input/quantities.js'
import { World } from '../setup/world.js'

const MONTHS = 'M could mean minutes or months, so write 6min or 180d.'

test.each([
  [asMs, '6m', 360_000],
  [asMs, '6 MIN', 360_000],
  [asMs, '6MS', 6],
  [asMs, '1.5w', 907_200_000],
  [asMs, 'Infinity', Infinity],
  [asMs, '6M', '6M'],
  [asMs, ' 6 M\n', ' 6 M\n'],
  [asBytes, '6M', 6e6],
  [asBytes, '1.5TB', 1.5e12],
  [asBytes, '2 TiB', 2 ** 41],
  [asBytes, 'Infinity', Infinity],
  [asRate, '1Tbit', 125e9],
])('%$: a quantity is read, or is left for its option to refuse', (read, text, value) => {
  expect(read(text)).toBe(value)
})

test.each([
  [{ keepMs: '6M' }, `or Infinity for no limit, not '6M'. ${MONTHS}`],
  [{ keepMs: '1y' }, "not '1y'. You can add a unit, as in 500ms, 30s, 5min, 12h, 7d or 2w."],
  [{ keepMs: -1 }, /or Infinity for no limit, not -1$/],
  [{ keepBytes: '1 gig' }, "not '1 gig'. You can add a unit, as in 64kB, 32MiB, 10GB or 1TB."],
  [{ checkpointBytes: '0kB' }, /or Infinity for no limit, not '0kB'$/],
  [{ timeoutMs: '6M' }, MONTHS],
])('the error for the log option %j shows a form that works', async (log, problem) => {
  const world = new World()
  await expect(async () => world.until(world.spawn('a', { log: { dir: 'log', ...log } }))).rejects.toThrow(problem)
})

test('the other times refuse M too', async () => {
  const world = new World()
  await expect(async () => world.until(world.spawn('b', { failureTimeoutMs: '6M' }))).rejects.toThrow(MONTHS)
  const group = await world.until(world.spawn('a', { log: { dir: 'log', keepMs: '26w', keepBytes: '1TB' } }))
  const map = await world.until(ReplicatedMap.open(group, 'prices'))
  await expect(async () => world.until(map.set('tea', 1, { ttl: '6M' }))).rejects.toThrow(`not '6M'. ${MONTHS}`)
  expect(() => new TopicBus(group).subscribe('a', { from: '6M' })).toThrow(MONTHS)
})
