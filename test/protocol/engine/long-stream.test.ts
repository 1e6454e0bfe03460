import { describe, expect, test } from 'vitest'
import { Slab, SlabPool } from '../../../src/base/slab.js'
import { newCounters } from '../../../src/protocol/contract/counters.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import { CausalOrder } from '../../../src/protocol/ordering/causal.js'
import { CausalStamp } from '../../../src/protocol/view/causal-stamp.js'
import { OrderedDelivery } from '../../../src/protocol/view/ordered-delivery.js'
import { InFlight } from '../../../src/runtime/in-flight.js'
import { MESSAGE } from '../../../src/runtime/traffic.js'
import { endVector, vectorBytes } from '../../../src/wire/causal-vector.js'
import { Assembly } from '../../../src/wire/fragments.js'
import * as wire from '../../../src/wire/header.js'
import { CAUSAL, FIFO, ORDER_RUNS, SAFE_CLASS, TOTAL } from '../../../src/wire/order.js'
import { runsBytes, writeRuns } from '../../../src/wire/order-runs.js'
import { PREFIX_BYTES } from '../../../src/wire/packer.js'
import { distance, plus } from '../../../src/wire/seqno.js'
import { viewOf } from '../membership/views.js'

const FIRST = -16
const CAPACITY = 64
/** More packets than two numbers of 32 bits can be apart. */
const MILESTONES = 129
const MILESTONE = 2 ** 24

const view = { lineage: 'x', id: 1, primary: true, members: ['a', 'b'].map(memberOf) }

function memberOf(name: string) {
  return { name, incarnation: name, endpoint: { address: '10.0.0.1', port: 1 }, voter: true }
}

function packet(rank: number, seq: number, order: number, flags: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(wire.HEADER_BYTES + body.length)
  bytes.set(body, wire.HEADER_BYTES)
  wire.writeHeader(bytes, 0, wire.DATA, 1, 1, rank, seq, 0, 0, order, flags)
  wire.finishPacket(bytes, 0, bytes.length)
  return bytes
}

const message = (text: string): Uint8Array => {
  const bytes = new Uint8Array(PREFIX_BYTES + text.length)
  wire.writeU32(bytes, 0, text.length)
  new TextEncoder().encodeInto(text, bytes.subarray(PREFIX_BYTES))
  return bytes
}

/** The second of two members, which has delivered so many FIFO packets of both and no others. */
class Bench {
  readonly outbox = new Outbox()
  readonly counters = newCounters()
  readonly delivery: OrderedDelivery
  readonly #packets = new Map<number, Slab>()
  #at = 0

  constructor() {
    const pool = new SlabPool(65_536, 4, bytes => new Uint8Array(bytes))
    const shape = { firstSeq: FIRST, capacity: CAPACITY, messageBytesMax: 1_000, index: 0 }
    this.delivery = new OrderedDelivery({
      ...shape,
      view,
      tokenBase: 0,
      rank: 1,
      assembly: new Assembly(pool),
      counters: this.counters,
      outbox: this.outbox,
      source: rank => ({
        slabOf: seq => this.#packets.get(rank * 2 ** 32 + seq)!,
        offsetOf: () => 0,
      }),
      isCommitted: (rank, seq) => distance(this.delivery.reader(rank).upTo, seq) >= 0,
      onPlaced: () => {},
      onAssembled: () => {},
    })
    for (; this.#at < MILESTONES; this.#at++) {
      for (const rank of [0, 1]) this.take(rank, (this.#at * MILESTONE) | 0, FIFO, 0, message(''))
    }
    this.outbox.takeDeliveries()
  }

  /** Number of the packet that is `n` behind the last. */
  seq(n: number): number {
    return plus(((this.#at - 1) * MILESTONE) | 0, n)
  }

  take(rank: number, seq: number, order: number, flags: number, body: Uint8Array): void {
    const slab = new Slab(packet(rank, seq, order, flags, body), null)
    this.#packets.set(rank * 2 ** 32 + seq, slab)
    this.delivery.onPacket(rank, seq, slab, 0)
  }

  get texts(): string[] {
    this.delivery.drain(false)
    return this.outbox
      .takeDeliveries()
      .flatMap(delivery => ('messages' in delivery ? delivery.messages().map(each => each.text()) : []))
  }
}

describe('after 2^31 packets of one order the first message of another is delivered', () => {
  for (const flags of [0, wire.SAFE]) {
    test(`total${flags ? ' and safe' : ''}`, () => {
      const bench = new Bench()
      bench.take(1, bench.seq(1), TOTAL, flags, message('total'))
      const runs = new Uint8Array(runsBytes(1))
      writeRuns(runs, 0, [1], [bench.seq(1)])
      bench.take(0, bench.seq(1), ORDER_RUNS, 0, runs)
      expect(bench.texts).toEqual(['total'])
      expect(bench.counters.dropped).toEqual({})
    })
  }

  test('causal and safe', () => {
    const bench = new Bench()
    const vector = new Uint8Array(vectorBytes(0))
    endVector(vector, 0, 0)
    bench.take(1, bench.seq(1), CAUSAL, wire.SAFE, new Uint8Array([...vector, ...message('causal')]))
    expect(bench.texts).toEqual(['causal'])
  })
})

test('the counts of causal packets continue beyond 2^32', () => {
  const effects = { isCommitted: () => true, deliver: () => {}, addVector: () => {}, onWait: () => {} }
  const causal = new CausalOrder(3, -17, effects)
  const stamp = new CausalStamp(causal, 0)
  const say = () => {
    const entries = stamp.entries
    stamp.write(new Uint8Array(vectorBytes(entries)), 0, entries)
    return entries
  }
  causal.delivered[1] = causal.deliveredCount = 2 ** 32 - 1
  say()
  expect(stamp.isStale).toBe(false)
  causal.add(1, 1, false)
  causal.drain()
  expect(stamp.isStale).toBe(true)
  expect(say()).toBe(1)
  expect(stamp.isStale).toBe(false)
})

describe('after 2^31 packets more', () => {
  const waiting = (messageClass: number) => {
    const settled: string[] = []
    const entry = {
      data: new Uint8Array(0),
      class: messageClass,
      traffic: MESSAGE,
      resolve: () => settled.push('sent'),
      reject: () => settled.push('lost'),
    }
    return { entry, settled }
  }
  const progress = (seq: number) => ({ lineage: 'x', view: 1, takenUpTo: seq, stable: plus(seq, -CAPACITY) })
  const own = (seq: number, safe: boolean) =>
    ({ type: 'messages', order: 'fifo', safe, view: 1, last: seq, from: view.members[0] }) as never
  const change = { joined: [], left: [], departures: [], stayed: [], promoted: [], isFounder: false }

  test('a safe send waits until it is safe, and earlier messages are not reported lost', () => {
    const unconfirmed = new InFlight()
    unconfirmed.settle([{ type: 'view', view, change, agreed: viewOf(1), gone: [] }], 'a')
    unconfirmed.add(waiting(0).entry, progress(0))
    unconfirmed.add(waiting(SAFE_CLASS).entry, progress(1))
    unconfirmed.settle([own(1, true)], 'a')
    for (let n = 1; n <= MILESTONES; n++) unconfirmed.settle([own((n * MILESTONE) | 0, false)], 'a')
    const last = (MILESTONES * MILESTONE) | 0
    const safe = waiting(SAFE_CLASS)
    unconfirmed.add(safe.entry, progress(plus(last, 1)))
    expect(safe.settled).toEqual([])
    unconfirmed.settle([own(plus(last, 1), true)], 'a')
    expect(safe.settled).toEqual(['sent'])
    expect(unconfirmed.onViewLost({ lineage: 'x', upTo: plus(last, 1), isKnown: true, isCausalKnown: true })).toEqual(
      [],
    )
  })

  test('a late delivery of that view does not hide the loss of a message of the next view', () => {
    const inFlight = new InFlight()
    inFlight.settle([{ type: 'view', view, change, agreed: viewOf(1), gone: [] }], 'a')
    const sent = inFlight.add(waiting(0).entry, { ...progress(1), view: 2 })
    inFlight.settle([own(2 ** 25, true)], 'a')
    const lost = inFlight.onViewLost({ lineage: 'x', upTo: 0, isKnown: true, isCausalKnown: true })
    expect(lost).toMatchObject([{ sent, error: { code: 'ERR_TUTTI_EXCLUDED' } }])
  })
})
