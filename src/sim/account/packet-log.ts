import { PacketNamer, type PacketProtocol } from './packet-namer.js'
import { type Remark, rounded } from './remark.js'

/** From and until which simulated millisecond, both included. */
export type PacketPeriod = readonly [fromMs: number, toMs: number]

/** What can happen to a packet on its way to one receiver. */
export type PacketFate =
  | 'arrives'
  | 'corrupted'
  | 'lost'
  | 'lost at a cut'
  | 'lost at an ambush'
  | 'too large for the path'
  | 'dropped by the send queue'
  | 'dropped by the switch'
  | 'dropped by the full socket'
  | 'finds no process'
  | 'refused by the host'
  | 'refused by a firewall'
  | 'refused by a gateway'

export interface PacketSender {
  readonly process: string
  readonly protocol: PacketProtocol
}

/** A datagram as it leaves its host. It is a train if it is longer than `packetBytes`. */
export interface SentDatagram {
  /** `onFate` identifies the datagram by this object, so each datagram needs its own. */
  readonly bytes: Uint8Array
  /** The same packets without their seals. */
  readonly plain: Uint8Array
  readonly packetBytes: number
  /** The hosts to which it goes. */
  readonly to: readonly string[]
}

interface LoggedPacket {
  readonly atMs: number
  readonly process: string
  readonly name: string
  /** By host. A duplicated packet has two. */
  readonly fates: ReadonlyMap<string, string[]>
}

/** The packets that are sent in one period of a run, and their fate at each receiver. */
export class PacketLog {
  readonly #clock: { readonly nowMs: number }
  readonly #period: PacketPeriod
  readonly #namer = new PacketNamer()
  readonly #packets: LoggedPacket[] = []
  readonly #trains = new WeakMap<Uint8Array, { packets: LoggedPacket[]; packetBytes: number }>()
  #last: { atMs: number; process: string; plain: Uint8Array; names: readonly string[] } | undefined

  constructor(clock: { readonly nowMs: number }, period: PacketPeriod) {
    this.#clock = clock
    this.#period = period
  }

  get remarks(): Remark[] {
    return this.#packets.map(({ atMs, process, name, fates }) => {
      const each = Array.from(fates, ([to, fate]) => `${to}: ${fate.join(' and ') || 'never arrives'}`)
      return { atMs, process, event: 'packet', fields: { packet: name, fate: each.join('; ') || 'has no receiver' } }
    })
  }

  onSent({ process, protocol }: PacketSender, { bytes, plain, packetBytes, to }: SentDatagram): void {
    const atMs = this.#clock.nowMs
    const [fromMs, toMs] = this.#period
    if (rounded(atMs) > toMs) return
    // The namer needs the earlier packets too, to know the views and to recognise repairs.
    const last = this.#last
    // The copies for a list of receivers are no repairs.
    const isCopy = last?.atMs === atMs && last.process === process && Buffer.compare(last.plain, plain) === 0
    const names = isCopy ? last.names : this.#namer.namesOf(protocol, plain)
    this.#last = { atMs, process, plain, names }
    if (rounded(atMs) < fromMs) return
    const packets = names.map(name => ({ atMs, process, name, fates: new Map(to.map(host => [host, []])) }))
    this.#packets.push(...packets)
    this.#trains.set(bytes, { packets, packetBytes })
  }

  /** @param offset  of the packet in the datagram. Without it, all packets of the datagram have this fate */
  onFate(bytes: Uint8Array, to: string, fate: PacketFate, offset?: number): void {
    const train = this.#trains.get(bytes)
    if (train === undefined) return
    const text = fate === 'arrives' ? `arrives at ${rounded(this.#clock.nowMs)}` : fate
    const place = offset === undefined ? undefined : offset / train.packetBytes
    const packets = place === undefined ? train.packets : train.packets.slice(place, place + 1)
    for (const { fates } of packets) fates.get(to)!.push(text)
  }
}
