import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Acceptor } from '../../../src/protocol/paxos/acceptor.js'
import { ballotOf, NO_BALLOT } from '../../../src/protocol/paxos/ballot.js'

/**
 * The rules for an acceptor in "Paxos Made Simple", 2.2, and for a voting priest in "The Part-Time Parliament", 2.3.
 */

const [FIRST, SECOND, THIRD] = [ballotOf(1, 0), ballotOf(1, 1), ballotOf(2, 0)]

test('P1: an acceptor accepts the first proposal that it receives', () => {
  const acceptor = new Acceptor<string>()
  expect(acceptor.accept(FIRST, 'red')).toBe(true)
  expect(acceptor.accepted).toEqual({ ballot: FIRST, value: 'red' })
})

test('P1a: an acceptor accepts a proposal if it has promised no later ballot', () => {
  const acceptor = new Acceptor<string>()
  acceptor.prepare(SECOND)
  expect(acceptor.accept(SECOND, 'red')).toBe(true)
  expect(acceptor.accept(THIRD, 'blue')).toBe(true)
})

test('P1a: an acceptor accepts no proposal if it has promised a later ballot', () => {
  const acceptor = new Acceptor<string>()
  acceptor.prepare(SECOND)
  expect(acceptor.accept(FIRST, 'red')).toBe(false)
  expect(acceptor.accepted).toBe(null)
})

test('an acceptor promises the first ballot and every later one, and no earlier one', () => {
  const acceptor = new Acceptor<string>()
  expect(acceptor.promised).toBe(NO_BALLOT)
  expect(acceptor.prepare(SECOND)).toBe(true)
  expect(acceptor.prepare(THIRD)).toBe(true)
  expect(acceptor.prepare(FIRST)).toBe(false)
  expect(acceptor.promised).toBe(THIRD)
})

test('an acceptor answers a repeated request again, because its answer may have been lost', () => {
  const acceptor = new Acceptor<string>()
  expect([acceptor.prepare(FIRST), acceptor.prepare(FIRST)]).toEqual([true, true])
  expect([acceptor.accept(FIRST, 'red'), acceptor.accept(FIRST, 'red')]).toEqual([true, true])
  expect(acceptor.prepare(FIRST)).toBe(true)
})

test('the same proposal, decoded again, does not change the vote', () => {
  const acceptor = new Acceptor<{ colour: string }>()
  acceptor.accept(FIRST, { colour: 'red' })
  const vote = acceptor.accepted
  expect(acceptor.accept(FIRST, { colour: 'red' })).toBe(true)
  expect(acceptor.accepted).toBe(vote)
})

test('a vote is also a promise', () => {
  const acceptor = new Acceptor<string>()
  acceptor.accept(THIRD, 'red')
  expect(acceptor.promised).toBe(THIRD)
  expect(acceptor.prepare(SECOND)).toBe(false)
  expect(acceptor.accept(SECOND, 'blue')).toBe(false)
  expect(acceptor.accepted).toEqual({ ballot: THIRD, value: 'red' })
})

test('a promise does not change the vote; only a later vote replaces it', () => {
  const acceptor = new Acceptor<string>()
  acceptor.accept(FIRST, 'red')
  acceptor.prepare(SECOND)
  expect(acceptor.accepted).toEqual({ ballot: FIRST, value: 'red' })
  acceptor.accept(SECOND, 'blue')
  expect(acceptor.accepted).toEqual({ ballot: SECOND, value: 'blue' })
})

test('an acceptor promises and accepts nothing for ballot 0, which is before every ballot', () => {
  const acceptor = new Acceptor<string>()
  expect(acceptor.prepare(NO_BALLOT)).toBe(false)
  expect(acceptor.accept(NO_BALLOT, 'red')).toBe(false)
  expect(acceptor.accepted).toBe(null)
})

test('promises and votes never fall, and no vote is ahead of the promise, for any requests in any order', {
  tags: 'slow',
}, async () => {
  const request = fc.record({ kind: fc.constantFrom('prepare', 'accept'), ballot: fc.integer({ min: 1, max: 12 }) })
  await fc.assert(
    fc.property(fc.array(request, { maxLength: 40 }), requests => {
      const acceptor = new Acceptor<string>()
      for (const { kind, ballot } of requests) {
        const { promised, accepted } = acceptor
        const isGranted = kind === 'prepare' ? acceptor.prepare(ballot) : acceptor.accept(ballot, `of ${ballot}`)
        expect(isGranted).toBe(ballot >= promised)
        expect(acceptor.promised).toBe(Math.max(ballot, promised))
        const vote = kind === 'accept' && isGranted ? { ballot, value: `of ${ballot}` } : accepted
        expect(acceptor.accepted).toEqual(vote)
        expect(acceptor.accepted?.ballot ?? NO_BALLOT).toBeLessThanOrEqual(acceptor.promised)
      }
    }),
  )
})
