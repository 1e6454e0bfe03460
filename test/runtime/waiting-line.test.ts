import { expect, test } from 'vitest'
import { WaitingLine } from '../../src/runtime/waiting-line.js'

function lineOf(...entries: string[]) {
  const line = new WaitingLine<string>()
  for (const entry of entries) line.push(entry)
  const called: string[] = []
  const after = (name: string, matches?: (entry: string) => boolean) => line.after(() => called.push(name), matches)
  return { line, called, after }
}

test('calls back at once if no entry matches', () => {
  const { called, after } = lineOf('a')
  after('now', entry => entry === 'z')
  expect(called).toEqual(['now'])
})

test('calls back when the entries that waited have left, whatever has come since', () => {
  const { line, called, after } = lineOf('a', 'b')
  after('all')
  after('a', entry => entry === 'a')
  line.push('c')
  line.shift()
  line.callDue()
  expect(called).toEqual(['a'])
  line.shift()
  line.callDue()
  expect([called, line.first, line.size]).toEqual([['a', 'all'], 'c', 1])
})

test.each([
  ['remove', (line: WaitingLine<string>) => line.remove('b')],
  ['removeAll', (line: WaitingLine<string>) => line.removeAll(entry => entry === 'b')],
])('after %s, a callback still waits for the entries before', (_, removeB) => {
  const { line, called, after } = lineOf('a')
  after('first')
  line.push('b')
  after('second')
  removeB(line)
  line.callDue()
  expect(called).toEqual([])
  line.shift()
  line.callDue()
  expect(called).toEqual(['first', 'second'])
})
