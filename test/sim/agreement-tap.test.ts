import { expect, test } from 'vitest'
import { AgreementTap } from '../../src/sim/agreement-tap.js'
import { historyOf } from '../../src/sim/checkers/history.js'
import { paxosValidity } from '../../src/sim/checkers/paxos-validity.js'
import { encodeControl } from '../../src/wire/control-codec.js'
import { groupTagFor } from '../../src/wire/group-name.js'
import { FROM_RELAY, relabel, TO_RELAY } from '../../src/wire/relayed.js'

const idOf = (letter: string): Uint8Array => new Uint8Array(8).fill(letter.charCodeAt(0))

/** What is wrong if survivors decide on `next` without a proposal. Capital letters are voters. */
function whatIsWrong(closing: string, next: string): unknown[] {
  const tap = new AgreementTap('shop', new Map())
  const decide = (viewTag: number, lineage: string, names: string) => {
    const members = [...names].map(name => ({ incarnation: idOf(name.toLowerCase()), voter: /[A-Z]/.test(name) }))
    const value = { next: { tag: viewTag + 1, lineage: idOf(lineage), members } }
    const frame = { groupTag: groupTagFor('shop'), viewTag, rank: 0, packetBytes: 1_400 }
    return encodeControl({ decide: { value } }, frame).flatMap(packet => tap.read(packet))
  }
  decide(1, 'x', closing)
  const trace = decide(2, 'y', next).map(event => ({ ...event, process: 'a' }))
  return paxosValidity.check(trace, historyOf(trace))
}

test.each([
  ['the client that sends it', TO_RELAY, [{ event: 'decided' }]],
  ['the server that passes it on', FROM_RELAY, []],
])('the events of a relayed decision at %s', (_, leg, events) => {
  const frame = { groupTag: groupTagFor('shop'), viewTag: 1, rank: 3, packetBytes: 1_400 }
  const [packet] = encodeControl({ decide: { value: {} } }, frame)
  relabel(packet, leg, 7)
  expect(new AgreementTap('shop', new Map()).read(packet)).toMatchObject(events)
})

test('two surviving voters need no proposal, even if they promote a follower', () => {
  expect(whatIsWrong('ABCDEf', 'ABF')).toEqual([])
})

test.each(['ABC', 'ABCH', 'ABc'])('three surviving voters need a proposal for the view %s', next => {
  expect(whatIsWrong('ABCDEFGh', next)).toMatchObject([{ checker: 'paxos-validity' }])
})
