import { expect, test } from 'vitest'
import { HeldTime } from '../../../src/protocol/view/held-time.js'

const readerOf = (name: string) => ({ name, incarnation: `${name}1` })

/** Each word is a step of 10 ms, repeated: `ab*3` is 30 ms for which a and b keep the window closed, and `*3` for which it is open. */
function play(script: string, windows: 'shared' | 'separate' = 'shared'): HeldTime {
  const time = new HeldTime(500, windows)
  let nowMs = 0
  for (const word of script.trim().split(' ')) {
    const [names, steps] = word.split('*')
    for (let i = 0; i < Number(steps); i++, nowMs += 10) time.look([...names].map(readerOf), nowMs)
  }
  time.look([], nowMs)
  return time
}

test.each([
  ['a wait below the limit', 'a*49', ''],
  ['a wait of the limit', 'a*50', 'a'],
  ['two readers at once', 'ba*50', 'ab'],
  ['short waits for most of the time', 'a*3 *1 '.repeat(25), 'a'],
  ['waits for half of the time', 'a*40 *40 '.repeat(50), ''],
  ['a short opening', 'a*50 *24', 'a'],
  ['an opening of half the limit, however long the wait was', 'a*5000 *25', ''],
  ['three readers that take turns', 'a*10 b*10 c*10 '.repeat(7), 'abc'],
  ['a reader that is seldom last', 'a*95 b*5 '.repeat(50), 'a'],
  ['a reader that has recovered beside one that has not', 'a*50 b*250', 'b'],
])('%s', (_, script, slow) => {
  expect(play(script).slow.join('')).toBe(slow)
})

test('readers with separate windows do not slow the fall of each other', () => {
  expect(play('a*10 b*10 c*10 '.repeat(50), 'separate').slow).toEqual([])
})

test('a stall of the sender counts for 50 ms', () => {
  const time = play('a*44')
  time.look([readerOf('a')], 440)
  time.look([readerOf('a')], 10_000)
  expect(time.isAtLimit(readerOf('a'))).toBe(false)
  time.look([], 10_010)
  expect(time.isAtLimit(readerOf('a'))).toBe(true)
})

test('a new incarnation begins at zero', () => {
  const time = play('ab*50')
  time.retain([{ name: 'a', incarnation: 'a2' }, readerOf('b')])
  expect(time.slow).toEqual(['b'])
})

test('no timer runs without a count', () => {
  expect(play('a*10').deadlineMs).toBe(125)
  expect(play('a*10 *10').deadlineMs).toBe(Number.POSITIVE_INFINITY)
})
