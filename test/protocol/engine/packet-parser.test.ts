import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Slab } from '../../../src/base/slab.js'
import { newCounters } from '../../../src/protocol/contract/counters.js'
import { PacketParser, type PacketParserOptions } from '../../../src/protocol/engine/packet-parser.js'
import {
  ARRIVAL_REQUEST,
  CONTROL,
  DATA,
  finishPacket,
  HEADER_BYTES,
  TELL,
  writeHeader,
} from '../../../src/wire/header.js'
import { TRAIN_PACKETS_MAX } from '../../../src/wire/limits.js'
import { plus } from '../../../src/wire/seqno.js'
import type { Train } from '../../../src/wire/train.js'

const GROUP_TAG = 0xf1c7c99a
const PACKET_BYTES = 64
const FROM = { address: '10.0.0.1', port: 5000 }

interface Packet {
  readonly kind: number
  readonly tag: number
  readonly rank: number
  /** Missing packets before the next one. */
  readonly skip: number
  readonly isBroken: boolean
}

interface Sent extends Packet {
  readonly seq: number
  readonly stable: number
  /** In the slab. */
  readonly at: number
}

/** Packets side by side, as a train comes, `before` bytes into a slab. */
function arrive(packets: readonly Packet[], before: number, firstSeq: number) {
  const slab = new Slab(new Uint8Array(before + packets.length * PACKET_BYTES + 9), null)
  const { bytes } = slab
  let seq = firstSeq
  const sent = packets.map((packet, i): Sent => {
    const at = before + i * PACKET_BYTES
    const stable = plus(seq, -i)
    writeHeader(bytes, at, packet.kind, GROUP_TAG, packet.tag, packet.rank, seq, stable, 0, 0, 0)
    finishPacket(bytes, at, PACKET_BYTES)
    if (packet.isBroken) bytes[at + 20] ^= 1
    const made = { ...packet, seq, stable, at }
    seq = plus(seq, 1 + packet.skip)
    return made
  })
  return { slab, datagram: bytes.subarray(before, before + packets.length * PACKET_BYTES), sent }
}

/** The packets that are passed on, and the lengths of the trains. */
function handedOn(
  packets: readonly Packet[],
  before: number,
  firstSeq: number,
  closesAfter = Number.POSITIVE_INFINITY,
) {
  const { slab, datagram, sent } = arrive(packets, before, firstSeq)
  const counters = newCounters()
  const got: { kind: number; at: number }[] = []
  const trains: number[] = []
  const heard: number[] = []
  /** Offsets of the packets that belong to no stream, and of the first packet of each train. */
  const checked: number[] = []
  const onTrain = (kind: number, train: Train) => {
    expect(train.slab).toBe(slab)
    trains.push(train.count)
    checked.push(train.offsets[0])
    const offsets = [...train.offsets.subarray(0, train.count)]
    const all = offsets.map(at => sent.find(each => each.at === at)!)
    for (const [i, { seq, rank, tag }] of all.entries()) {
      expect([seq, rank, tag]).toEqual([plus(train.first, i), train.rank, train.tag >>> 0])
    }
    expect(train.stable).toBe(all[all.length - 1].stable)
    expect(train.longest).toBe(PACKET_BYTES)
    got.push(...offsets.map(at => ({ kind, at })))
  }
  const options: PacketParserOptions = {
    groupTag: GROUP_TAG,
    packetBytes: () => PACKET_BYTES,
    counters,
    isOpen: () => got.filter(({ kind }) => kind === CONTROL).length < closesAfter,
    onOtherVersion: () => expect.unreachable(),
    onForeign: () => {},
    onPacket: (bytes, at) => {
      expect(bytes).toBe(slab.bytes)
      heard.push(at)
      return true
    },
    onData: train => onTrain(DATA, train),
    onTell: train => onTrain(TELL, train),
    onControl: (_bytes, at) => checked.push(at) && got.push({ kind: CONTROL, at }),
    hostDelay: { packet: 0 },
  }
  new PacketParser(options).take(datagram, slab, FROM)
  return { got, trains, heard, checked, counters, sent }
}

const packet: fc.Arbitrary<Packet> = fc.record({
  kind: fc.constantFrom(DATA, DATA, DATA, DATA, DATA, DATA, TELL, CONTROL),
  tag: fc.constantFrom(7, 0xfffffff0),
  rank: fc.constantFrom(3, 3, 3, 4),
  skip: fc.constantFrom(0, 0, 0, 0, 0, 1),
  isBroken: fc.constantFrom(false, false, false, false, false, false, false, true),
})

test('packets of one datagram are passed on in order, and corrupt ones are counted', { tags: 'slow' }, async () => {
  await fc.assert(
    fc.property(
      fc.array(packet, { minLength: 1, maxLength: 2 * TRAIN_PACKETS_MAX }),
      fc.nat(100),
      fc.constantFrom(0, -3, 2 ** 31 - 5),
      (packets, before, firstSeq) => {
        const { got, heard, checked, counters, sent } = handedOn(packets, before, firstSeq)
        const sound = sent.filter(({ isBroken }) => !isBroken)
        expect(got).toEqual(sound.map(({ kind, at }) => ({ kind, at })))
        expect(counters.packetsIn).toBe(sound.length)
        expect(counters.dropped.corrupt ?? 0).toBe(sent.length - sound.length)
        expect(heard).toEqual(checked)
      },
    ),
  )
})

const data = (count: number): Packet[] =>
  Array.from({ length: count }, () => ({ kind: DATA, tag: 7, rank: 3, skip: 0, isBroken: false }))

test('consecutive packets of one stream form one train, also across the wrap of their numbers', () => {
  expect(handedOn(data(40), 0, -20).trains).toEqual([40])
})

test('the packets of a direct stream form a train too', () => {
  const tells = data(40).map(each => ({ ...each, kind: TELL }))
  expect(handedOn(tells, 0, -20).trains).toEqual([40])
})

test.each([
  ['a gap', { skip: 1 }, [2, 1]],
  ['another sender', { rank: 4 }, [1, 1, 1]],
  ['another view', { tag: 8 }, [1, 1, 1]],
  ['a broken packet', { isBroken: true }, [1, 1]],
  ['a tell', { kind: TELL }, [1, 1, 1]],
  ['a control message', { kind: CONTROL }, [1, 1]],
])('%s ends a train', (_name, change, trains) => {
  const [first, second, third] = data(3)
  expect(handedOn([first, { ...second, ...change }, third], 5, 0).trains).toEqual(trains)
})

test('a train has no more packets than a sender puts into one', () => {
  expect(handedOn(data(TRAIN_PACKETS_MAX + 1), 0, 0).trains).toEqual([TRAIN_PACKETS_MAX, 1])
})

test('packets behind the control message that closes the engine are ignored', () => {
  const control = { kind: CONTROL, tag: 0, rank: 3, skip: 0, isBroken: false }
  const { got } = handedOn([...data(2), control, ...data(2)], 0, 0, 1)
  expect(got.map(({ kind }) => kind)).toEqual([DATA, DATA, CONTROL])
})

test('a datagram is dropped from the first truncated packet on', () => {
  for (const length of [PACKET_BYTES - 1, HEADER_BYTES - 1, 1]) {
    const { slab, datagram } = arrive(data(2), 0, 0)
    const counters = newCounters()
    let taken = 0
    const ignore = () => {}
    const options = {
      onPacket: () => true,
      onControl: ignore,
      onTell: ignore,
      hostDelay: { packet: 0 },
      onOtherVersion: ignore,
      onForeign: ignore,
      isOpen: () => true,
    }
    new PacketParser({
      ...options,
      groupTag: GROUP_TAG,
      packetBytes: () => PACKET_BYTES,
      counters,
      onData: ({ count }) => {
        taken += count
      },
    }).take(datagram.subarray(0, PACKET_BYTES + length), slab, FROM)
    expect([taken, counters.dropped]).toEqual([1, { truncated: 1 }])
  }
})

test('the packet of a train that requests a report is the one that is timed', () => {
  const { slab, datagram, sent } = arrive(data(6), 0, 0)
  slab.bytes[sent[3].at + 27] = ARRIVAL_REQUEST
  finishPacket(slab.bytes, sent[3].at, PACKET_BYTES)
  const hostDelay = { packet: 0 }
  const trains: number[][] = []
  const never = () => expect.unreachable()
  new PacketParser({
    groupTag: GROUP_TAG,
    packetBytes: () => PACKET_BYTES,
    counters: newCounters(),
    hostDelay,
    isOpen: () => true,
    onPacket: () => true,
    onData: ({ count, flags }) => trains.push([count, flags, hostDelay.packet]),
    ...{ onControl: never, onTell: never, onOtherVersion: never, onForeign: never },
  }).take(datagram, slab, FROM)
  expect(trains).toEqual([[6, ARRIVAL_REQUEST, 3]])
})
