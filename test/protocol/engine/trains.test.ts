import { expect, test } from 'vitest'
import { Slab } from '../../../src/base/slab.js'
import { PacketParser } from '../../../src/protocol/engine/packet-parser.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { HEADER_BYTES, lengthOf } from '../../../src/wire/header.js'
import { FIFO } from '../../../src/wire/order.js'
import { byTier } from '../../tier.js'
import { BareView } from '../congestion/bare-view.js'

const PACKET_BYTES = 1_400

/** The first window of a stream of random messages, some of which are split. */
function packetsOf({ streams, environment: { outbox } }, random: SeededRandom): Uint8Array[] {
  streams.out.throttle.isBandwidthLimited = random.chance(0.5)
  const bytesMax = random.pick([40, 200, 1_000])
  for (let i = 0; i < 80_000 / bytesMax; i++) streams.out.submit(new Uint8Array(random.below(bytesMax)).fill(i), FIFO)
  streams.out.closePacket()
  streams.out.emit()
  const packets: Uint8Array[] = []
  for (const { bytes, offset, length } of outbox.datagrams) {
    const end = offset + length
    for (let at = offset; at < end; at += lengthOf(bytes, at)) packets.push(bytes.slice(at, at + lengthOf(bytes, at)))
  }
  return packets.filter(({ length }) => length === PACKET_BYTES)
}

function disturbed(packet: Uint8Array, random: SeededRandom): Uint8Array[] {
  if (random.chance(0.85)) return [packet]
  const flipped = (at: number) => packet.map((byte, i) => (i === at ? byte ^ 0x40 : byte))
  // Lost, duplicated, with a wrong sequence number, or with a wrong byte where a message's length may be.
  return random.pick([[], [packet, packet], [flipped(19)], [flipped(HEADER_BYTES + random.below(4))]])
}

function receive({ streams, environment }, datagrams: Uint8Array[][]) {
  const handlers = { isOpen: () => true, onPacket: () => true, onData: train => streams.onData(train, 0) }
  const parser = new PacketParser({ ...environment, ...handlers, packetBytes: () => PACKET_BYTES })
  for (const packets of datagrams) {
    const bytes = new Uint8Array(Buffer.concat(packets))
    parser.take(bytes, new Slab(bytes, null), { address: '10.0.0.1', port: 0 })
  }
  const messages = environment.outbox
    .takeDeliveries()
    .flatMap(delivery => delivery.messages().map(({ data }) => data.join()))
  const { duplicates, dropped } = environment.counters
  return { messages, duplicates, dropped }
}

test('whole trains give the same deliveries as their packets one by one', () => {
  const causes = new Set<string>()
  for (let seed = 0; seed < byTier(20, 200); seed++) {
    const random = new SeededRandom(seed)
    const [sender, one, other] = new BareView(3, undefined).hosts
    const sent = packetsOf(sender, random)
    const arriving = [...sent.flatMap(packet => disturbed(packet, random)), ...sent]
    const singly = receive(
      one,
      arriving.map(packet => [packet]),
    )
    const trains = []
    while (arriving.length > 0) trains.push(arriving.splice(0, 1 + random.below(40)))
    expect(receive(other, trains), `seed ${seed}`).toEqual(singly)
    expect(singly.messages.length).toBeGreaterThan(sent.length)
    for (const [cause, count] of Object.entries(singly.dropped)) if (count > 0) causes.add(cause)
  }
  expect(causes).toEqual(new Set(['corrupt', 'malformed']))
})
