import { Recent } from '../../base/recent.js'
import { hash32 } from '../../wire/checksum.js'
import type { Wiretap } from '../sim-network.js'
import type { Dissected, Dissector } from './dissector.js'
import type { PacketMark, PacketType } from './marks.js'

/** The scene, as far as the tap needs it. */
export interface TapHost {
  /** Converts a time of the simulator, by default the present, to one of the scene. */
  timeOf(simMs?: number): number
  /** Called for each new packet. Its legs are added afterwards. */
  onSent(mark: PacketMark, packet: Dissected): void
  loses(mark: PacketMark, to: string): boolean
  /** Called when a packet is going to reach a member. */
  onArrival(mark: PacketMark, packet: Dissected, to: string, simMs: number): void
  /** The `viewKey` of a member's view. */
  viewOf(lane: string): string | undefined
}

interface Tapped {
  readonly mark: PacketMark
  readonly packet: Dissected
  /** The members that have sent or received a packet with this gist. */
  readonly informed: Set<string>
}

const STREAMS_MAX = 1_024
const GISTS_MAX = 4_096
/** Members repeat packets of these types until they have an answer. */
const REPEATED: readonly PacketType[] = ['ballot', 'transfer', 'vote']

/** Makes a mark of each packet on the network. */
export class PacketTap implements Wiretap {
  readonly #dissector: Dissector
  readonly #travelMs: number
  readonly #host: TapHost
  /** By receiver and stream: the last packet of which it has been told. */
  readonly #told = new Recent<string, number>(STREAMS_MAX)
  /** The last packet with each gist. */
  readonly #said = new Recent<string, Tapped>(GISTS_MAX)
  /** The packets of the last datagram. */
  #train: Tapped[] = []
  #packetBytes = 0

  /** @param travelMs  the duration of a leg that reaches no process */
  constructor(dissector: Dissector, travelMs: number, host: TapHost) {
    this.#dissector = dissector
    this.#travelMs = travelMs
    this.#host = host
  }

  onSent(lane: string, bytes: Uint8Array, packetBytes: number): void {
    this.#train = []
    this.#packetBytes = packetBytes
    for (let at = 0; at < bytes.length; at += packetBytes)
      this.#train.push(this.#tap(lane, bytes.subarray(at, at + packetBytes)))
  }

  withholds(to: string): boolean {
    return this.#train.some(({ mark }) => this.#host.loses(mark, to))
  }

  onMissed(to: string): void {
    for (const { mark } of this.#train) this.#endNowhere(mark, to, true)
  }

  onMisdirected(to: string): void {
    for (const { mark } of this.#train) {
      this.#endNowhere(mark, to, false)
      mark.isRedundant ||= mark.legs.length === 1
    }
  }

  onCarried(to: string, offset: number, simMs: number | undefined): void {
    const { mark, packet, informed } = this.#train[offset / this.#packetBytes]
    if (simMs === undefined) return this.#endNowhere(mark, to, true)
    const shown: PacketMark = this.#noteNews(packet, to) ? { ...mark, type: 'hint', legs: [] } : mark
    if (shown !== mark) this.#host.onSent(shown, packet)
    shown.legs.push({ to, atMs: this.#host.timeOf(simMs), isLost: false })
    if (!informed.has(to)) mark.isRedundant = false
    informed.add(to)
    this.#host.onArrival(shown, packet, to, simMs)
  }

  #tap(lane: string, bytes: Uint8Array): Tapped {
    const packet = this.#dissector.dissect(bytes)
    const { type, label, gist = `${lane} ${hash32(bytes)}` } = packet
    const atMs = this.#host.timeOf()
    const last = this.#said.get(gist)
    // Copies that a member sends to several others at once are drawn like one multicast.
    if (last?.mark.atMs === atMs && last.mark.lane === lane) return last
    const mark: PacketMark = { kind: 'packet', atMs, lane, type, label, isRedundant: last !== undefined, legs: [] }
    const tapped = { mark, packet, informed: (last?.informed ?? new Set<string>()).add(lane) }
    if (REPEATED.includes(type)) this.#said.set(gist, tapped)
    this.#host.onSent(mark, packet)
    return tapped
  }

  /** Notes which packets a member is told of. Returns true if a heartbeat or a tail probe is the first to tell it. */
  #noteNews({ view, position, mentions = [] }: Dissected, to: string): boolean {
    if (position === undefined && view !== this.#host.viewOf(to)) return false
    const keyOf = (origin: string): string => `${view}\n${origin}\n${to}`
    const news = (position ? [position] : mentions).filter(
      ({ origin, number }) => number > 0 && origin !== to && number > (this.#told.get(keyOf(origin)) ?? 0),
    )
    for (const { origin, number } of news) this.#told.set(keyOf(origin), number)
    return position === undefined && news.length > 0
  }

  #endNowhere(mark: PacketMark, to: string, isLost: boolean): void {
    mark.legs.push({ to, atMs: mark.atMs + this.#travelMs, isLost })
  }
}
