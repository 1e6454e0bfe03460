import { expect, it } from 'vitest'
import { assignState } from '../../../src/protocol/membership/agreement/state-holders.js'
import type { Peer } from '../../../src/wire/view-codec.js'

const peer = (incarnation: string, state: Peer['state'], provider: string | null = null) =>
  ({ incarnation, state, provider }) as Peer

/** @param histories  by incarnation: how far a member that cannot confirm has got, as [token, index] */
function assigned(members: readonly Peer[], histories: Record<string, number[]> = {}) {
  const confirmedOf = (name: string) => histories[name] && { token: histories[name][0], index: histories[name][1] }
  const assignment = assignState(members, { received: new Set(), isDamaged: () => false, confirmedOf })
  return assignment.members.map(({ incarnation, state, provider }) => `${incarnation} ${provider ?? state}`)
}

it('keeps the provider of a joiner as long as that one stays', () => {
  expect(assigned([peer('a', 'held'), peer('b', 'held'), peer('c', 'awaited', 'b')])).toEqual([
    'a held',
    'b held',
    'c b',
  ])
  expect(assigned([peer('a', 'held'), peer('b', 'held'), peer('c', 'awaited', 'a')])).toEqual([
    'a held',
    'b held',
    'c a',
  ])
  expect(assigned([peer('a', 'held'), peer('c', 'awaited', 'b')])).toEqual(['a held', 'c a'])
})

it('lets the most senior joiner begin if no member has the state', () => {
  expect(assigned([peer('x', 'none'), peer('b', 'awaited', 'a'), peer('c', 'awaited', 'a')])).toEqual([
    'x none',
    'b held',
    'c b',
  ])
})

it.each([
  ['a later view, with a lower index', { a: [1, 9], c: [2, 3] }, ['a c', 'b c', 'c held']],
  ['more of the same view', { a: [1, 9], c: [1, 10] }, ['a c', 'b c', 'c held']],
  ['the same history', { a: [1, 9], c: [1, 9] }, ['a held', 'b a', 'c a']],
  ['anything, if the holder can confirm messages', { c: [2, 3] }, ['a held', 'b a', 'c a']],
])('compares the holder with a joiner that has %s', (_, histories, expected) => {
  expect(assigned([peer('a', 'held'), peer('b', 'awaited', 'a'), peer('c', 'awaited')], histories)).toEqual(expected)
})

it('lets the member with the latest history begin if no member has the state', () => {
  const members = [peer('b', 'awaited', 'a'), peer('c', 'awaited', 'a')]
  expect(assigned(members, { b: [0, 0], c: [1, 1] })).toEqual(['b c', 'c held'])
})
