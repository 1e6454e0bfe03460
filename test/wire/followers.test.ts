// @module-tag slow

import { expect, test } from 'vitest'
import { type ControlBody, encodeControl } from '../../src/wire/control-codec.js'
import { FEATURES } from '../../src/wire/features.js'
import { Topology } from '../../src/wire/topology.js'
import { Harness } from '../protocol/engine/harness.js'
import { groupTag } from './reference.js'

test('every rank is in one section, whose head is its last rank', () => {
  for (let size = 1; size <= 200; size++) {
    const topology = new Topology({ members: Array(size).fill({ voter: true }), votersMax: 3 })
    const sections = Array.from({ length: size }, (_, rank) => topology.sectionOf(rank))
    expect(sections.map((_, rank) => topology.headOf(rank))).toEqual(sections.map(each => sections.lastIndexOf(each)))
    expect(sections.map((_, rank) => topology.firstOf(rank))).toEqual(sections.map(each => sections.indexOf(each)))
    expect(new Set(sections).size).toBeLessThanOrEqual(topology.sectionSize)
  }
})

/** The core has the ranks 0 to 2, and the heads are 2 and 5. */
const frames: [name: string, from: number, to: number, body: ControlBody][] = [
  ['a tally to a member that is no head', 3, 4, { tally: { origins: [0], received: [1], consumed: [1] } }],
  ['a tally to the head of another section', 3, 2, { tally: { origins: [0], received: [1], consumed: [1] } }],
  ['a tally on a rank beyond the view', 3, 5, { tally: { origins: [6], received: [1], consumed: [1] } }],
  ['a tally on the own stream', 3, 5, { tally: { origins: [3], received: [1], consumed: [1] } }],
  ['a tally with lists of different lengths', 3, 5, { tally: { origins: [0, 1], received: [1], consumed: [1] } }],
  ['a report for a section from another member than its head', 4, 0, { report: { received: 1, section: true } }],
  ['a status without stable numbers', 0, 4, { beat: { origins: [1], received: [1] } }],
  ['a status on a rank beyond the view', 0, 4, { beat: { origins: [6], received: [1], stable: [1] } }],
  ['a request for a lease to a follower', 3, 4, { renew: { stamp: 1 } }],
  ['a lease from a follower', 3, 4, { lease: { stamp: 1, ms: 1 } }],
  ['an extension from a follower', 3, 4, { extension: { stamp: 1, ms: 1 } }],
  ['an extension that is too long', 0, 4, { extension: { stamp: 1, ms: 1_001 } }],
  ['a lease that is too long', 0, 4, { lease: { stamp: 1, ms: 1_001 } }],
  ['a lease from the future', 0, 4, { lease: { stamp: 1e12, ms: 1 } }],
  ['a lease that is not a number', 0, 4, { lease: { stamp: 1, ms: Number.NaN } }],
  ['a pledge in a view without seats', 0, 1, { pledge: {} }],
  ['an accusation that a follower passes on', 3, 5, { accused: { by: 4 } }],
  ['an accusation by a rank beyond the view', 0, 5, { accused: { by: 6 } }],
  ['a promise without ranks', 4, 0, { promise: { ballot: 65_536, received: [1] } }],
  ['a promise on a rank beyond the view', 4, 0, { promise: { ballot: 65_536, origins: [6], received: [1] } }],
]

test.each(frames)('%s is counted and dropped', (_, from, to, body) => {
  const net = new Harness({ config: { profile: { features: FEATURES, votersMax: 3 } } })
  const members = [...'abcdef'].flatMap(name => {
    const started = net.start(name)
    net.run(500)
    return started
  })
  const frame = { groupTag: groupTag('test'), viewTag: members[0].engine.view.tag, rank: from, packetBytes: 512 }
  members[to].arrive(encodeControl(body, frame)[0], members[from].engine.self.endpoint)
  net.run(1)
  expect(members[to].engine.counters.dropped.malformed).toBe(1)
  members[4].send('on it goes')
  net.run(400)
  for (const { log } of members) expect(log.at(-1)).toBe('e: on it goes')
})
