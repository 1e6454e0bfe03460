import { expect, test } from 'vitest'
import { historyStartOf } from '../../src/cli/history-start.js'
import { runHere } from './run-here.js'

const now = new Date(2026, 5, 15, 12).getTime()

test.each([
  ['start', 'start'],
  ['now', 'now'],
  ['2d', '2d'],
  [' 17-0a1b2c3d\n', '17-0a1b2c3d'],
  ['2026-06-01', new Date(2026, 5, 1)],
  ['2026-06-01 9:05', new Date(2026, 5, 1, 9, 5)],
  ['2026-06-01T09:05:30,5', new Date(2026, 5, 1, 9, 5, 30, 500)],
  ['2026-06-01t09:05z', new Date('2026-06-01T09:05Z')],
  ['2026-06-01 09:05 UTC', new Date('2026-06-01T09:05Z')],
  ['2026-06-01 09:05:00 +0200', new Date('2026-06-01T07:05Z')],
  ['2026-06-01 09:05:00-03', new Date('2026-06-01T12:05Z')],
  ['11:30', new Date(2026, 5, 15, 11, 30)],
  ['23:30', new Date(2026, 5, 14, 23, 30)],
])('the start %j is understood', (text, start) => {
  expect(historyStartOf('--from', text, now)).toEqual(start)
})

test.each([
  ['', 'is empty. If there is no cursor yet, pass start'],
  [undefined, 'null is empty'],
  ['2026-06-16', 'is in the future'],
  ['6M', 'write 6min or 180d'],
  ...['17', 17, '17-0a1b', 'yesterday', '2026-02-30', '2026-13-01', '25:00', '2026-06-01T', '1/6/2026'].map(text => [
    text,
    'must be a cursor',
  ]),
])('the start %j is refused', (text, problem) => {
  expect(() => historyStartOf('--from', text, now)).toThrow(problem as string)
})

test.each([
  ['sub orders a --from yesterday', '--from "yesterday" must be a cursor'],
  ['pub orders a 1 --timeout 2M', 'write 2min or 60d'],
  ['serve orders --keep-ms soon', 'It must be a whole number'],
  ['serve orders --keep-bytes -1', 'It must be a whole number'],
  ['witness orders --keep-bytes 1GiB', '--keep-bytes needs --log'],
])('tutti %s is refused before it joins', async (line, problem) => {
  expect(await runHere(...line.split(' '))).toMatchObject({ code: 2, stderr: expect.stringContaining(problem) })
})
