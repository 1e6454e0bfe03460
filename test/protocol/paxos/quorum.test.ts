import { describe, expect, test } from 'vitest'
import { isQuorum } from '../../../src/protocol/paxos/quorum.js'

/** In order of seniority, which differs from the order of the ids. */
const IDS = [7, 2, 9, 4, 5, 1, 8]

const subsetsOf = (ids: readonly number[]) =>
  Array.from({ length: 2 ** ids.length }, (_, bits) => new Set(ids.filter((_, i) => bits & (1 << i))))

const isQuorumOf = (voters: readonly number[]) => (present: ReadonlySet<number>) =>
  isQuorum(voters, id => present.has(id))

describe.each([1, 2, 3, 4, 5, 6, 7])('of %i voters', count => {
  const voters = IDS.slice(0, count)
  const subsets = subsetsOf(voters)
  const quorums = subsets.filter(isQuorumOf(voters))

  test('B2: any two quorums share a voter', { tags: 'slow' }, () => {
    for (const one of quorums) for (const other of quorums) expect([...one].some(id => other.has(id))).toBe(true)
  })

  test('quorums are the majorities, and the halves with the most senior voter', () => {
    const expected = subsets.filter(({ size }) => size > count / 2)
    const halves = subsets.filter(present => present.size === count / 2 && present.has(voters[0]))
    expect(new Set(quorums)).toEqual(new Set([...expected, ...halves]))
  })

  test('of two complementary sets exactly one is a quorum, so the rule cannot allow more quorums', () => {
    for (const present of subsets) {
      const absent = new Set(voters.filter(id => !present.has(id)))
      expect(isQuorumOf(voters)(present)).toBe(!isQuorumOf(voters)(absent))
    }
  })
})

test('processes that are not voters make no quorum', () => {
  expect(isQuorumOf([7, 2, 9])(new Set([7, 1, 3, 4, 5]))).toBe(false)
  expect(isQuorumOf([2, 7])(new Set([7, 1, 3]))).toBe(false)
})

test('without voters there is no quorum', () => {
  expect(isQuorum([], () => true)).toBe(false)
})
