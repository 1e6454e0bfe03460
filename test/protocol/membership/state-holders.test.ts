import { expect, it } from 'vitest'
import { assignState } from '../../../src/protocol/membership/agreement/state-holders.js'
import type { Peer } from '../../../src/wire/view-codec.js'

const peer = (incarnation: string, state: Peer['state'], provider: string | null = null) =>
  ({ incarnation, state, provider }) as Peer

const assigned = (members: readonly Peer[], received: readonly string[] = []) =>
  assignState(members, new Set(received)).map(
    ({ incarnation, state, provider }) => `${incarnation} ${provider ?? state}`,
  )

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
