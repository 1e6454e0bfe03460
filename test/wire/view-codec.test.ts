import { describe, expect, test } from 'vitest'
import { tutti } from '../../src/wire/generated/control.js'
import { VERSION } from '../../src/wire/header.js'
import { MEMBERS_MAX } from '../../src/wire/limits.js'
import {
  type AgreedView,
  decodeDecision,
  decodeView,
  encodeDecision,
  encodeView,
  identityOf,
  type Peer,
  peerOf,
  type ViewDecision,
} from '../../src/wire/view-codec.js'

const alice: Peer = {
  name: 'älice',
  incarnation: '00000000000000ff',
  endpoint: { address: '2001:db8::1', port: 65_535 },
  receiveBufferBytes: 212_992,
  packetBytes: 1_400,
  voter: true,
  state: 'held',
  provider: null,
  hasLog: false,
}
const bob: Peer = {
  ...alice,
  name: 'bob',
  incarnation: 'ffffffffffffffff',
  receiveBufferBytes: 0,
  voter: false,
  state: 'awaited',
  provider: alice.incarnation,
}
const view: AgreedView = {
  lineage: '0123456789abcdef',
  origin: 'fedcba9876543210',
  id: 0xffffffff,
  tag: 0xfffffffe,
  members: [alice, bob],
  primary: true,
  forks: 0,
  failureTimeoutMs: 600,
  slowMs: 10_000,
  continues: true,
  logged: false,
  checkBodies: true,
  messageBytesMax: 1_073_741_824,
  tokenBase: Number.MAX_SAFE_INTEGER,
  era: 0,
  features: 0xffffffff,
  quorumMin: 2,
  expect: 3,
  replaced: [],
  packetBytes: 65_507,
}

/** The view as other members decode it. */
const sent = (change: tutti.View.$Properties) =>
  tutti.View.decode(tutti.View.encode({ ...encodeView(view), ...change }).finish())

test('a view is decoded as it was encoded', () => {
  expect(decodeView(sent({}))).toEqual(view)
})

describe('a view is malformed', () => {
  const identity = identityOf(alice)
  test.each<[string, tutti.View.$Properties]>([
    ['without a lineage', { lineage: new Uint8Array(0) }],
    ['with half a lineage', { lineage: new Uint8Array(4) }],
    ['without an id', { id: 0 }],
    ['without a tag', { tag: 0 }],
    ['of a later version', { version: VERSION + 1 }],
    ['without members', { members: [] }],
    ['with a malformed member', { members: [identity, {}] }],
    ['with more members than a group may have', { members: new Array(MEMBERS_MAX + 1).fill(identity) }],
    ['without a maximum message', { messageBytesMax: 0 }],
    ['with a maximum message above the limit', { messageBytesMax: 0xffffffff }],
    ['with packets too small', { packetBytes: 511 }],
    ['with packets larger than a datagram', { packetBytes: 65_508 }],
  ])('%s', (_, change) => {
    expect(decodeView(sent(change))).toBeUndefined()
  })

  test('if it is missing', () => {
    expect(decodeView(undefined)).toBeUndefined()
    expect(decodeView(null)).toBeUndefined()
  })
})

describe('a member is malformed', () => {
  test.each<[string, tutti.Identity.$Properties]>([
    ['without a name', { name: '' }],
    ['with a name over its limit', { name: 'x'.repeat(256) }],
    ['with a name over its limit in bytes', { name: 'ü'.repeat(128) }],
    ['without an incarnation', { incarnation: new Uint8Array(0) }],
    ['with an incarnation of nine bytes', { incarnation: new Uint8Array(9) }],
    ['without an address', { address: '' }],
    ['without a port', { port: 0 }],
    ['with a port that UDP does not have', { port: 65_536 }],
  ])('%s', (_, change) => {
    expect(peerOf(identityOf(alice))).toEqual(alice)
    expect(peerOf({ ...identityOf(alice), ...change })).toBeUndefined()
  })
})

const cut = [0, -1, -16]
const change: ViewDecision = {
  next: view,
  cut,
  into: null,
  merged: ['00000000000000ff', 'ffffffffffffffff'],
  gone: [1],
}
const end: ViewDecision = { next: null, cut, into: '0000000000000001', merged: [], gone: [] }

/** The decision as other members decode it. */
const sentValue = (value: ViewDecision, other: tutti.Value.$Properties = {}) =>
  tutti.Value.decode(tutti.Value.encode({ ...encodeDecision(value), ...other }).finish())

test.each([
  ['a next view', change],
  ['a next view without members of other lineages', { ...change, merged: [] }],
  ['the end of a lineage', end],
])('a decision is decoded as it was encoded: %s', (_, value) => {
  expect(decodeDecision(sentValue(value), cut.length)).toEqual(value)
})

test('a reader that does not know the closing view accepts a decision with a cut of any length', () => {
  expect(decodeDecision(sentValue(change), undefined)).toEqual(change)
  expect(decodeDecision(sentValue({ ...end, cut: [] }), undefined)).toEqual({ ...end, cut: [] })
})

describe('a decision is malformed', () => {
  const eight = new Uint8Array(8)
  test.each<[string, ViewDecision, tutti.Value.$Properties]>([
    ['without a cut', change, { cut: [] }],
    ['with a cut for fewer members than the closing view had', change, { cut: [1, 2] }],
    ['with a cut for more', change, { cut: [1, 2, 3, 4] }],
    ['that ends its lineage without another one', end, { into: new Uint8Array(0) }],
    ['that ends its lineage for half of another one', end, { into: new Uint8Array(4) }],
    ['that ends its lineage and has a next view', change, { into: eight }],
    ['whose view is malformed', change, { next: { ...encodeView(view), id: 0 } }],
    ['whose view has no members', change, { next: { ...encodeView(view), members: [] } }],
    ['whose view is of a later version', change, { next: { ...encodeView(view), version: VERSION + 1 } }],
    ['with half of a merged lineage', change, { merged: [eight, new Uint8Array(4)] }],
  ])('%s', (_, value, other) => {
    expect(decodeDecision(sentValue(value), cut.length)).toEqual(value)
    expect(decodeDecision(sentValue(value, other), cut.length)).toBeUndefined()
  })

  test('if it is missing', () => {
    expect(decodeDecision(undefined, cut.length)).toBeUndefined()
    expect(decodeDecision(null, undefined)).toBeUndefined()
    expect(decodeDecision(tutti.Value.decode(new Uint8Array(0)), undefined)).toBeUndefined()
  })
})
