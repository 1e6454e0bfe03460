import { expect, test } from 'vitest'
import { FileCount, type IncomingFile } from '../../src/cli/files/file-count.js'

const incomingOf = (sender: string, id: string): IncomingFile => ({ id, sender })
const [a, b, aOfBob] = [incomingOf('alice', 'a'), incomingOf('alice', 'b'), incomingOf('bob', 'a')]

const STORED = { isStored: true, isInterrupted: false }
const FAILED = { isStored: false, isInterrupted: false }
const INTERRUPTED = { isStored: false, isInterrupted: true }
const UNCONFIRMED = { isStored: true, isInterrupted: true }

function countOf(max: number, ...attempts: [IncomingFile, typeof STORED][]): FileCount {
  const count = new FileCount(max)
  for (const [incoming, outcome] of attempts) {
    expect(count.admit(incoming)).toBe(true)
    count.onEnded(incoming, outcome)
  }
  return count
}

test('a file that has failed counts, and none is admitted beyond the count', () => {
  const count = countOf(1, [a, FAILED])
  expect([count.stored, count.awaited, count.admit(b)]).toEqual([0, [], false])
})

test('a file counts once, however often it is sent', () => {
  expect(countOf(2, [a, INTERRUPTED], [a, STORED], [aOfBob, STORED])).toMatchObject({ stored: 1, awaited: undefined })
})

test('the sender of an interrupted file is awaited, and another one may take its place', () => {
  expect(countOf(2, [a, INTERRUPTED], [b, STORED])).toMatchObject({ stored: 1, awaited: ['alice'] })
  expect(countOf(1, [a, INTERRUPTED], [aOfBob, STORED])).toMatchObject({ stored: 1, awaited: [] })
})

test('a stored file stays counted while its sender may lack the confirmation', () => {
  const count = countOf(1, [a, UNCONFIRMED], [a, INTERRUPTED])
  expect([count.stored, count.awaited, count.admit(b)]).toEqual([1, ['alice'], false])
})

test('a second sender of a counted file is served, and may complete it', () => {
  const count = new FileCount(1)
  expect([count.admit(a), count.admit(aOfBob)]).toEqual([true, true])
  count.onEnded(a, INTERRUPTED)
  count.onEnded(aOfBob, STORED)
  expect(count.stored).toBe(1)
})
