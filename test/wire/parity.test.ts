import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Slab } from '../../src/base/slab.js'
import { ReceiveWindow } from '../../src/protocol/multicast/receive-window.js'
import { DATA, finishPacket, HEADER_BYTES, OK, validateHeader, writeHeader, writeU32 } from '../../src/wire/header.js'
import { PARITY_SPAN, parityOf, restoreFrom } from '../../src/wire/parity.js'
import { FIRST_SEQ, plus } from '../../src/wire/seqno.js'
import { Story } from '../protocol/scenarios/story.js'

const ringOf = (packets: [seq: number, Uint8Array][]) => {
  const ring = new ReceiveWindow(FIRST_SEQ, 64)
  for (const [seq, bytes] of packets) ring.insert(seq, new Slab(Uint8Array.of(9, 9, 9, ...bytes), null), 3)
  return ring
}

const fields = fc.record({
  offset: fc.nat(PARITY_SPAN),
  // Bodies that end like the padding of a short packet are the hard ones.
  body: fc.oneof(fc.array(fc.constantFrom(0, 0x80)), fc.uint8Array({ maxLength: 1_400, size: 'max' })),
  first: fc.nat(0xffff),
  order: fc.nat(255),
  flags: fc.nat(255).map(flags => flags & ~5),
})

test('parity restores any one of packets of any sizes, also where numbers wrap', { tags: 'slow' }, async () => {
  const blocks = fc.uniqueArray(fields, { minLength: 2, selector: ({ offset }) => offset })
  const property = fc.property(blocks, fc.nat(1), fc.nat(), (block, checked, pick) => {
    const packets = block
      .sort((a, b) => a.offset - b.offset)
      .map(({ offset, body, first, order, flags }): [number, Uint8Array] => {
        const [seq, bytes] = [plus(FIRST_SEQ, offset), new Uint8Array(HEADER_BYTES + body.length)]
        writeHeader(bytes, 0, DATA, 1, 2, 3, seq, plus(FIRST_SEQ, -1), first, order, flags | checked)
        bytes.set(body, HEADER_BYTES)
        finishPacket(bytes, 0, bytes.length)
        return [seq, bytes]
      })
    const parity = parityOf(
      ringOf(packets),
      packets.map(([seq]) => seq),
    )
    expect(validateHeader(parity, 0, parity.length, 1)).toBe(OK)
    expect(parity.length).toBe(Math.max(...packets.map(([, bytes]) => bytes.length)))
    expect(restoreFrom(parity, 0, ringOf(packets))).toBeUndefined()
    const [[, lost]] = packets.splice(pick % packets.length, 1)
    expect(restoreFrom(parity, 0, ringOf(packets))).toEqual(lost)
    expect(restoreFrom(parity, 0, ringOf(packets.slice(1)))).toBeUndefined()
  })
  await fc.assert(property, { seed: 1 })
})

test.each<[string, string | undefined, (parity: Uint8Array) => unknown]>([
  ['is sound', undefined, () => {}],
  ['names one packet', 'malformed', parity => writeU32(parity, 20, 0)],
  ['is shorter than one of its packets', 'malformed', parity => parity.set([0, HEADER_BYTES], 14)],
  ['lacks the end of a short packet', 'malformed', parity => parity.fill(1, -1)],
  ['has the rank of another member', 'source', parity => parity.set([0, 9], 12)],
  ['belongs to another view', 'view', parity => writeU32(parity, 8, 7)],
])('a member restores a packet or counts a drop if parity %s', (_, cause, change) => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  story.losing(({ is, seq }) => is === 'data' && seq !== FIRST_SEQ)
  for (const text of ['the longer one', 'lost']) {
    a.send(text)
    story.run(2)
  }
  const sent = story.sent.filter(({ is }) => is === 'data')
  const parity = parityOf(ringOf(sent.map(({ seq, bytes }) => [seq, bytes])), [FIRST_SEQ, plus(FIRST_SEQ, 1)])
  change(parity)
  finishPacket(parity, 0, parity[15])
  const { counters } = b.engine
  counters.dropped = {}
  b.arrive(parity.subarray(0, parity[15]), a.engine.self.endpoint)
  story.run(2)
  expect(counters.dropped).toEqual(cause ? { [cause]: 1 } : {})
  expect(counters.messagesIn).toBe(cause ? 1 : 2)
})
