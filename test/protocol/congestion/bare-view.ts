import { Slab } from '../../../src/base/slab.js'
import type { Endpoint } from '../../../src/base/types.js'
import type { EngineConfig } from '../../../src/protocol/contract/config.js'
import { newCounters } from '../../../src/protocol/contract/counters.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import { environmentOf } from '../../../src/protocol/view/environment.js'
import { ParkedBytes } from '../../../src/protocol/view/parked-bytes.js'
import { REFUSED } from '../../../src/protocol/view/send-stream.js'
import { type ViewEnvironment, ViewStreams } from '../../../src/protocol/view/view-streams.js'
import { SeededRandom } from '../../../src/sim/random.js'
import type { Control } from '../../../src/wire/control-codec.js'
import { FEATURES } from '../../../src/wire/features.js'
import { kindOf, lengthOf, PARITY } from '../../../src/wire/header.js'
import { FIFO } from '../../../src/wire/order.js'
import { Train } from '../../../src/wire/train.js'
import type { AgreedView } from '../../../src/wire/view-codec.js'

const TICK_MS = 0.1
const PACKET_BYTES = 1_400
const CONTROL_BYTES = 100
const MESSAGE = new Uint8Array(1_000)
/** 1 Gbit/s. */
const LINK_BYTES_PER_MS = 125_000

/** A data or parity packet, or a control frame that was never encoded. */
type Packet = Train | { readonly rank: number; readonly body: Control }

/** A port that is slower than the others. */
export interface Port {
  readonly bytesPerMs: number
  readonly queueBytes: number
}

interface Host {
  readonly streams: ViewStreams
  readonly environment: ViewEnvironment
  /** When its interface has sent all that it has now, and when its port has. */
  sentAtMs: number
  passedAtMs: number
  /** The share of the packets to it that are lost. */
  loss: number
  port?: Port
  /** When it knows the addresses of the others. The ARP reply to its first unicast waits in its port. */
  resolvedAtMs?: number
  /** The packets that its port has dropped. */
  overflowed: number
  isTurnDue: boolean
  deadlineMs: number
}

/**
 * The streams of one view on a network that loses packets at each receiver. Without membership, a runtime and encoded
 * control frames, it costs a small part of what the simulator does, so tests can afford hundreds of members.
 */
export class BareView {
  nowMs = 0
  readonly hosts: Host[]
  readonly #random: SeededRandom
  /** By tick: the packets that arrive then, each after its receiver. */
  readonly #arrivals = new Map<number, (Host | Packet)[]>()
  #tick = 0
  #deliveries = 0

  constructor(size: number, votersMax: number | undefined, seed = 1) {
    this.#random = new SeededRandom(seed)
    const members = Array.from({ length: size }, (_, rank) => {
      const endpoint = { address: '10.0.0.1', port: rank }
      return { name: `m${rank}`, incarnation: `${rank}`, endpoint, receiveBufferBytes: 425_984 }
    })
    const rules = { packetBytes: PACKET_BYTES, messageBytesMax: MESSAGE.length, features: FEATURES, slowMs: 0 }
    const view = { ...rules, id: 1, tag: 1, tokenBase: 0, members, votersMax } as unknown as AgreedView
    const config = { group: 'bare', windowBytesMax: 1 << 21, random: () => this.#random.below(2 ** 32) } as EngineConfig
    this.hosts = members.map(({ incarnation }, rank) => {
      const environment: ViewEnvironment = {
        ...environmentOf(config, newCounters(), new Outbox(), new ParkedBytes(Number.POSITIVE_INFINITY)),
        path: undefined,
        unreadBytes: 0,
        slowCounts: undefined,
        control: (to, _, body) => this.#send(this.hosts[rank], to, [{ rank, body: body as Control }]),
      }
      const streams = new ViewStreams(view, incarnation, 0, environment, 0)
      return {
        streams,
        environment,
        sentAtMs: 0,
        passedAtMs: 0,
        loss: 0,
        overflowed: 0,
        isTurnDue: false,
        deadlineMs: 0,
      }
    })
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) this.#step()
  }

  /** Member `rank` sends so many messages. Returns their rate per second until all members have delivered them. */
  transfer(rank: number, messages: number, msMax = 10_000): number {
    const sender = this.hosts[rank]
    const [startMs, before] = [this.nowMs, this.#deliveries]
    const delivered = () => (this.#deliveries - before) / this.hosts.length
    let left = messages
    const offer = () => {
      for (; left > 0 && sender.streams.out.submit(MESSAGE, FIFO) !== REFUSED; left--);
      sender.isTurnDue = true
    }
    offer()
    while (delivered() < messages && this.nowMs < startMs + msMax) {
      this.#step()
      if (sender.environment.outbox.events.splice(0).length > 0) offer()
    }
    return (1_000 * delivered()) / (this.nowMs - startMs)
  }

  #step(): void {
    this.nowMs = ++this.#tick * TICK_MS
    const arrivals = this.#arrivals.get(this.#tick) ?? []
    this.#arrivals.delete(this.#tick)
    for (let i = 0; i < arrivals.length; i += 2) {
      const [host, packet] = [arrivals[i] as Host, arrivals[i + 1] as Packet]
      if (!(packet instanceof Train)) host.streams.onControl(packet.rank, packet.body, this.nowMs)
      else if (kindOf(packet.slab.bytes, packet.offsets[0]) !== PARITY) host.streams.onData(packet, this.nowMs)
      else host.streams.onParity(packet.slab.bytes, packet.offsets[0], this.nowMs)
      host.isTurnDue = true
    }
    for (const host of this.hosts) if (host.isTurnDue || host.deadlineMs <= this.nowMs) this.#turn(host)
  }

  #turn(host: Host): void {
    const { streams, environment } = host
    const { outbox, bulkStreams } = environment
    for (let isOver = false; !isOver;) {
      bulkStreams.endTurn()
      streams.endTurn(this.nowMs)
      streams.out.emitDrain()
      for (const { to, bytes, offset, length } of outbox.datagrams)
        this.#send(host, to, packetsOf(bytes.slice(offset, offset + length)))
      outbox.clearDatagrams()
      isOver = outbox.deliveries.length === 0
      for (const delivery of outbox.takeDeliveries()) {
        if (delivery.type !== 'messages') continue
        this.#deliveries += delivery.count
        delivery.release()
        streams.consume(delivery.rank, delivery.first)
      }
    }
    host.isTurnDue = false
    host.deadlineMs = streams.deadlineMs
  }

  /** Sends one datagram. */
  #send(from: Host, to: Endpoint | null, packets: readonly Packet[]): void {
    const bytes = packets.reduce((sum, packet) => sum + bytesOf(packet), 0)
    from.sentAtMs = Math.max(from.sentAtMs, this.nowMs) + bytes / LINK_BYTES_PER_MS
    if (to !== null) from.resolvedAtMs ??= from.passedAtMs
    const drainedAtMs = Math.max(from.sentAtMs, to === null ? 0 : from.resolvedAtMs!)
    for (const host of to === null ? this.hosts : [this.hosts[to.port]]) {
      if (host === from) continue
      // The delay of a path is constant, so that it keeps the order: 0.1 to 0.5 ms.
      const atMs = drainedAtMs + TICK_MS * (1 + ((from.streams.rank + host.streams.rank) % 5))
      for (const packet of packets) if (!this.#random.chance(host.loss)) this.#pass(host, packet, atMs)
    }
  }

  #pass(host: Host, packet: Packet, atMs: number): void {
    const { port } = host
    if (port !== undefined) {
      if ((host.passedAtMs - atMs) * port.bytesPerMs > port.queueBytes) return void host.overflowed++
      atMs = host.passedAtMs = Math.max(host.passedAtMs, atMs) + bytesOf(packet) / port.bytesPerMs
    }
    const tick = Math.round(atMs / TICK_MS)
    if (!this.#arrivals.has(tick)) this.#arrivals.set(tick, [])
    this.#arrivals.get(tick)!.push(host, packet)
  }
}

const bytesOf = (packet: Packet): number => (packet instanceof Train ? packet.longest : CONTROL_BYTES)

function packetsOf(datagram: Uint8Array): Train[] {
  const slab = new Slab(datagram, null)
  const packets: Train[] = []
  for (let at = 0; at < datagram.length; at += lengthOf(datagram, at)) {
    const packet = new Train()
    packet.begin(slab)
    packet.add(at)
    packets.push(packet)
  }
  return packets
}
