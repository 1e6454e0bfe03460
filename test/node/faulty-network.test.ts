import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import type { NetworkHandler, NetworkPort } from '../../src/base/ports.js'
import { FaultyNetwork, parseFaults } from '../../src/node/network/faulty-network.js'
import {
  CONTROL,
  finishPacket,
  HEADER_BYTES,
  lengthOf,
  OK,
  seqOf,
  validateHeader,
  writeHeader,
} from '../../src/wire/header.js'
import { pairOf } from './loopback.js'
import { networkPortSuite } from './network-suite.js'

networkPortSuite('UDP with faults that never happen', async () => {
  const { a, b } = await pairOf({})
  const none = parseFaults('loss=0')
  return { a: new FaultyNetwork(a, none, 1), b: new FaultyNetwork(b, none, 2) }
})

describe('a specification of faults', () => {
  it('names each fault with its chance, and the delay as a range', () => {
    expect(parseFaults('loss=0.1,duplicate=0.01,reorder=0.05,corrupt=0.001,delay=5..20ms')).toEqual({
      loss: 0.1,
      duplicate: 0.01,
      reorder: 0.05,
      corrupt: 0.001,
      delayMsMin: 5,
      delayMsMax: 20,
    })
  })

  it.each([
    ['delay=1s', 'delay=1000ms'],
    ['delay=1..2s', 'delay=1000..2000ms'],
    ['delay=500ms..1.1 s', 'delay=500..1100ms'],
    ['loss=10%', 'loss=0.1'],
    ['loss = 0.7 %, corrupt=.5', 'loss=0.007,corrupt=0.5'],
  ])('may be written as "%s"', (spec, clean) => {
    expect(parseFaults(spec)).toEqual(parseFaults(clean))
  })

  it.each([
    'loss=101%',
    'delay=2min',
    'delay=1s..5',
    'delay=5kB',
    'loss=2',
    'loss',
    'lost=0.1',
    'delay=5',
    'delay=9..3ms',
    'delay=60001ms',
    'loss=-1',
    '',
  ])('is refused if it is "%s"', spec => {
    expect(() => parseFaults(spec)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
  })
})

const GROUP_TAG = 7
const PACKET_BYTES = 100
const TRAIN_PACKETS = 10

/** Trains of ten packets with the numbers from 0 on. Every packet has `packetBytes`. */
function trainsOf(packets: number, packetBytes: number): Uint8Array[] {
  return Array.from({ length: packets / TRAIN_PACKETS }, (_, train) => {
    const bytes = new Uint8Array(TRAIN_PACKETS * packetBytes)
    for (let i = 0; i < TRAIN_PACKETS; i++) {
      writeHeader(bytes, i * packetBytes, CONTROL, GROUP_TAG, 0, 0, train * TRAIN_PACKETS + i, 0, 0, 0, 1)
      finishPacket(bytes, i * packetBytes, packetBytes)
    }
    return bytes
  })
}

/** The numbers of the packets in a train; null for a packet that the checksum refuses. */
function numbersIn(train: Uint8Array): (number | null)[] {
  const numbers: (number | null)[] = []
  for (let at = 0; at < train.length; at += lengthOf(train, at)) {
    if (validateHeader(train, at, train.length, GROUP_TAG) !== OK) return [...numbers, null]
    numbers.push(seqOf(train, at))
  }
  return numbers
}

/** A port whose arrivals the test makes. */
class QuietPort {
  readonly packetBytes = PACKET_BYTES
  #handler!: NetworkHandler

  start(handler: NetworkHandler): void {
    this.#handler = handler
  }

  arrive(train: Uint8Array): void {
    this.#handler.datagram(train, { address: '', port: 0 }, true)
    // The real port writes to the same memory again.
    train.fill(0)
  }

  async close(): Promise<void> {}
}

/** Sends trains through one faulty network for each specification, the first one lowest. */
function through(specs: readonly string[], seed = 1) {
  const port = new QuietPort()
  const networks: FaultyNetwork[] = []
  for (const spec of specs) {
    const below = networks.at(-1) ?? (port as unknown as NetworkPort)
    networks.push(new FaultyNetwork(below, parseFaults(spec), seed))
  }
  const arrived: (number | null)[][] = []
  const top = networks.at(-1)!
  const datagram = (train: Uint8Array) => arrived.push(numbersIn(train))
  top.start({ datagram, failed: () => {}, refused: () => {}, overflowed: () => {} })
  return {
    arrived,
    close: () => top.close(),
    pass: (packets: number, packetBytes = PACKET_BYTES) => {
      for (const train of trainsOf(packets, packetBytes)) port.arrive(train)
      return arrived
    },
  }
}

const upTo = (packets: number) => Array.from({ length: packets }, (_, i) => i)

describe('a network with faults', () => {
  it('loses single packets of a train at the given rate, and passes the others on as one train', () => {
    const { pass } = through(['loss=0.1'])
    const trains = pass(10_000)
    const lost = 10_000 - trains.flat().length
    expect(lost).toBeGreaterThan(850)
    expect(lost).toBeLessThan(1150)
    expect(trains.length).toBe(1000)
  })

  it('draws the faults for each packet, also where the packets are smaller than the largest', () => {
    const { pass } = through(['loss=0.1'])
    const trains = pass(10_000, HEADER_BYTES + 1)
    const lost = 10_000 - trains.flat().length
    expect(lost).toBeGreaterThan(850)
    expect(lost).toBeLessThan(1150)
  })

  it('repeats the same faults with the same seed', () => {
    const specs = ['loss=0.1,duplicate=0.1']
    expect(through(specs, 7).pass(500)).toEqual(through(specs, 7).pass(500))
    expect(through(specs, 7).pass(500)).not.toEqual(through(specs, 8).pass(500))
  })

  it('delivers the copies of duplicated packets as a second train', () => {
    const { pass } = through(['duplicate=1'])
    expect(pass(10)).toEqual([upTo(10), upTo(10)])
  })

  it('delivers a corrupted packet alone, so that it costs no other packet', () => {
    const { pass } = through(['corrupt=0.1'])
    const trains = pass(1000)
    const corrupted = trains.filter(train => train[0] === null).length
    expect(corrupted).toBeGreaterThan(50)
    expect(trains.flat().filter(number => number !== null).length).toBe(1000 - corrupted)
  })

  it('keeps the packets of a train together when it delays or reorders all of them', async () => {
    for (const spec of ['delay=1ms', 'reorder=1']) {
      const { pass, arrived } = through([spec])
      expect(pass(20)).toEqual([])
      await expect.poll(() => arrived, { interval: 1 }).toEqual([upTo(10), upTo(20).slice(10)])
    }
  })

  it('delivers nothing more once it is closed', async () => {
    const { pass, arrived, close } = through(['delay=1ms'])
    pass(10)
    await close()
    pass(10)
    await delay(5)
    expect(arrived).toEqual([])
  })

  it('can be stacked on another one: trains stay trains through both', () => {
    expect(through(['loss=0', 'loss=0']).pass(20)).toEqual([upTo(10), upTo(20).slice(10)])
    const { pass } = through(['loss=0.1', 'loss=0.1'])
    const trains = pass(10_000)
    expect(trains.length).toBe(1000)
    expect(trains.flat().length).toBeGreaterThan(7900)
    expect(trains.flat().length).toBeLessThan(8300)
  })
})
