import { Recent } from '../../base/recent.js'
import type { Endpoint } from '../../base/types.js'
import { fromHex } from '../../wire/bytes.js'
import { type ControlBody, ControlReader, encodeControl } from '../../wire/control-codec.js'
import { keyOf } from '../../wire/endpoints.js'
import type { tutti } from '../../wire/generated/control.js'
import { nameCheckFor, withNameCheck } from '../../wire/group-name.js'
import { CONTROL, groupTagOf, HEADER_BYTES, kindOf, NO_RANK, OK, validateHeader, viewTagOf } from '../../wire/header.js'
import { controlBytesOf } from '../../wire/limits.js'
import type { EngineConfig } from '../contract/config.js'
import type { Destination, Outbox } from '../contract/outbox.js'

/** A probe is short, and so is every answer to one. */
const PROBE_BYTES_MAX = 64
/** Amplification limit: a beacon's source address may be forged, so it gets at most this many times its bytes. */
const BEACON_RETURN_MAX = 10
const BEACON_SOURCES_MAX = 64

type LimitedAnswer = 'join' | 'decide'

/** The packet of a probe or an answer, with the fields in which it can differ from the next one. */
interface Encoded {
  readonly tag: number
  readonly nonce: number | null | undefined
  readonly view?: number | undefined
  readonly routine?: boolean
  readonly packet: Uint8Array
}

/** Puts control frames into the outbox, each in as many packets as it needs. */
export class ControlSender {
  /** The size of control packets, which reach members with a smaller MTU too. */
  controlBytes!: number
  readonly nameCheck: number
  readonly #groupTag: number
  readonly #overheadBytes: number | undefined
  #packetBytes!: number
  readonly #outbox: Outbox
  /** By source: how many bytes of limited answers it may still receive. */
  readonly #allowances = new Recent<string, number>(BEACON_SOURCES_MAX)
  /** The arguments of `limitAnswers` while it runs. */
  #limited: { readonly kind: LimitedAnswer; readonly bytes: number } | undefined
  /** An idle member repeats one probe and one answer, so it keeps their packets. */
  #lastProbe: Encoded | undefined
  #lastAnswer: Encoded | undefined

  constructor(groupTag: number, { group, packetBytes, overheadBytes }: EngineConfig, outbox: Outbox) {
    this.nameCheck = nameCheckFor(group)
    this.#groupTag = groupTag
    this.#overheadBytes = overheadBytes
    this.#outbox = outbox
    this.resize(packetBytes)
  }

  resize(packetBytes: number): void {
    this.controlBytes = controlBytesOf(packetBytes, this.#overheadBytes)
    this.#packetBytes = packetBytes
  }

  /**
   * @param viewTag  tag of the view or stream that the frame belongs to, or 0
   * @param rank  this member's rank in that view
   */
  send(destination: Destination, viewTag: number, rank: number, body: ControlBody): void {
    const packets = this.#packets(viewTag, rank, body)
    const limited = this.#limited
    for (const to of destination === null || 'port' in destination ? [destination] : destination) {
      if (limited && body[limited.kind] && to !== null && !this.#spend(to, limited.bytes, packets)) continue
      for (const packet of packets) this.#outbox.sendFrame(to, packet)
    }
  }

  /**
   * Calls `handle` for a frame whose source may be forged, and limits the answers of one kind. A long answer needs
   * several such frames.
   * @param bytes  the frame's length, divided by the number of processes that answer it
   */
  limitAnswers<T>(kind: LimitedAnswer, bytes: number, handle: () => T): T {
    this.#limited = { kind, bytes }
    const result = handle()
    this.#limited = undefined
    return result
  }

  /** Adds a frame of `bytes` to the allowance of `to`, and subtracts the packets. Returns false if it is too small. */
  #spend(to: Endpoint, bytes: number, packets: readonly Uint8Array[]): boolean {
    const allowance = (this.#allowances.get(keyOf(to)) ?? 0) + BEACON_RETURN_MAX * bytes
    const rest = packets.reduce((bytes, { length }) => bytes - length, allowance)
    this.#allowances.set(keyOf(to), rest >= 0 ? rest : allowance)
    return rest >= 0
  }

  /** Sends a probe of the view with that tag to an endpoint that may be closed. Its answer contains `nonce`. */
  probe(to: Endpoint, tag: number, nonce?: number, routine = false): void {
    if (this.#lastProbe?.tag !== tag || this.#lastProbe.nonce !== nonce || this.#lastProbe.routine !== routine) {
      const [packet] = this.#packets(tag, NO_RANK, { probe: { nonce, routine: routine || undefined } })
      this.#lastProbe = { tag, nonce, routine, packet }
    }
    this.#outbox.probes.push({ to, bytes: this.#lastProbe.packet })
  }

  /**
   * Answers a request whose source address may be forged: its owner would receive the answer. So nothing is sent if the
   * answer is longer than `bytesMax`.
   */
  reply(to: Endpoint, bytesMax: number, body: ControlBody): void {
    const [packet, ...others] = this.#packets(0, NO_RANK, body)
    if (others.length === 0 && packet.length <= bytesMax) this.#outbox.sendFrame(to, packet)
  }

  /** Answers a probe from `to` for this incarnation, which is in the view with tag `view`. */
  answer({ nonce }: tutti.Probe.$Properties, tag: number, incarnation: string, to: Endpoint, view?: number): void {
    if (this.#lastAnswer?.tag !== tag || this.#lastAnswer.nonce !== nonce || this.#lastAnswer.view !== view) {
      const [packet] = this.#packets(tag, NO_RANK, { alive: { nonce, incarnation: fromHex(incarnation), view } })
      this.#lastAnswer = { tag, nonce, view, packet }
    }
    this.#outbox.sendFrame(to, this.#lastAnswer.packet)
  }

  /**
   * Answers a probe of another group. A member of that group has had this port before, and its process is gone. Without
   * an answer the others would wait until they suspect it because of its silence.
   */
  answerForeign(bytes: Uint8Array, at: number, end: number, incarnation: string, to: Endpoint): void {
    if (end - at < HEADER_BYTES || end - at > PROBE_BYTES_MAX) return
    const groupTag = groupTagOf(bytes, at)
    if (validateHeader(bytes, at, end, groupTag) !== OK || kindOf(bytes, at) !== CONTROL) return
    const probe = new ControlReader().read(bytes, at, to)?.probe
    if (!probe) return
    const frame = { groupTag, viewTag: viewTagOf(bytes, at), rank: NO_RANK, packetBytes: this.#packetBytes }
    for (const packet of encodeControl({ alive: { nonce: probe.nonce, incarnation: fromHex(incarnation) } }, frame)) {
      this.#outbox.sendFrame(to, packet)
    }
  }

  #packets(viewTag: number, rank: number, body: ControlBody): Uint8Array[] {
    // An invitation and its answer test whether full-size packets pass.
    const isFullSize = body.invite != null || body.willing != null
    const packetBytes = isFullSize ? this.#packetBytes : this.controlBytes
    return encodeControl(withNameCheck(body, this.nameCheck), { groupTag: this.#groupTag, viewTag, rank, packetBytes })
  }
}
