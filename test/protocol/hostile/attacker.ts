import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import type { Endpoint } from '../../../src/base/types.js'
import { addressOf } from '../../../src/runtime/options.js'
import { encodeFeatures, FEATURES } from '../../../src/wire/features.js'
import { tutti } from '../../../src/wire/generated/control.js'
import {
  CONTROL,
  DATA,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  OK,
  rankOf,
  seqOf,
  stableOf,
  validateHeader,
  viewTagOf,
} from '../../../src/wire/header.js'
import { RELEASE } from '../../../src/wire/release.js'
import { groupTag, NONE } from '../../wire/reference.js'
import { type ControlClaim, control, data } from './forge.js'
import { Wiretap } from './wiretap.js'

export interface Received {
  readonly body: tutti.Control
  readonly from: Endpoint
  readonly tag: number
  readonly rank: number
}

const CAPTURED_MAX = 2_000
const HOST = '127.0.0.1'

/**
 * A process that has joined the multicast group and knows the wire format. It seals nothing, and sends from an address of its own.
 * It counts the bytes that its address receives before it has echoed an invitation.
 */
export class Attacker {
  /** Tag of the newest view. */
  tag = 0
  /** By rank in that view: where the member's data came from, and the number of its last packet. */
  readonly members = new Map<number, { readonly from: Endpoint; readonly last: number }>()
  /** Some datagrams of the members. */
  readonly captured: Buffer[] = []
  /** Handles control messages of one packet. */
  onControl: (received: Received) => void = () => {}
  /** How many bytes the attacker has received for each byte that it has sent, for each kind of request. */
  readonly returns: number[] = []
  isClosed = false
  #bytesOut = 0
  #bytesIn = 0
  #hasEchoed = false
  readonly #group: string
  readonly #to: Endpoint
  readonly #ear: Socket
  readonly #mouth: Socket
  readonly #wiretap: Wiretap | undefined

  private constructor(group: string, port: number, secret?: string) {
    this.#wiretap = secret === undefined ? undefined : new Wiretap(group, secret)
    this.#group = group
    this.#to = { address: addressOf(group), port }
    const own = { type: 'udp4', sendBufferSize: 1 << 20, recvBufferSize: 4 << 20 } as const
    this.#ear = createSocket({ ...own, reuseAddr: true })
    this.#mouth = createSocket(own)
  }

  static async open(
    { group, port }: { readonly group: string; readonly port: number },
    secret?: string,
  ): Promise<Attacker> {
    const attacker = new Attacker(group, port, secret)
    await attacker.#open()
    return attacker
  }

  get isLockedOut(): boolean {
    return this.#wiretap !== undefined
  }

  async #open(): Promise<void> {
    const { address, port } = this.#to
    this.#ear.bind(port, address)
    this.#mouth.bind(0, HOST)
    await Promise.all([once(this.#ear, 'listening'), once(this.#mouth, 'listening')])
    this.#ear.addMembership(address, HOST)
    this.#mouth.setMulticastInterface(HOST)
    const self = this.#mouth.address().port
    this.#ear.on('message', (bytes, from) => from.port !== self && this.#read(bytes, from))
    this.#mouth.on('message', (bytes, from) => {
      if (!this.#hasEchoed) this.#bytesIn += bytes.length
      this.#read(bytes, from)
    })
  }

  /** Resolves once the attacker has received data of every member of a view of that size. */
  async knows(size: number): Promise<void> {
    while (this.members.size < size) await delay(20)
  }

  /** Number of the next packet of that member. */
  next(rank: number): number {
    return ((this.members.get(rank)?.last ?? 0) + 1) >>> 0
  }

  /** Sends packets, each as a datagram, to the group or to an endpoint. */
  send(packets: readonly Uint8Array[], to: Endpoint = this.#to): void {
    for (const packet of packets) {
      const bytes = this.#wiretap?.disguise(packet) ?? packet
      if (!this.#hasEchoed) this.#bytesOut += bytes.length
      // An error, such as a full queue, costs the attacker one datagram.
      this.#mouth.send(bytes, to.port, to.address, () => {})
    }
  }

  /** The packets of a control message. */
  write(body: object | Uint8Array, claim: ControlClaim = {}): Uint8Array[] {
    return control(this.#group, body, claim)
  }

  control(body: object | Uint8Array, claim: ControlClaim = {}, to?: Endpoint): void {
    this.send(this.write(body, claim), to)
  }

  /** A message in the name of a member, after its last one. */
  data(rank: number, text: string, ahead = 0): Uint8Array {
    return data(this.#group, { tag: this.tag, rank, seq: (this.next(rank) + ahead) >>> 0 }, text)
  }

  /** Requests to join, in the way of a process of the present release. */
  join(name: string, incarnation: Uint8Array, to?: Endpoint): void {
    const { port } = this.#mouth.address()
    const member = { name, incarnation, address: HOST, port, receiveBufferBytes: 1 << 23, packetBytes: 1_400 }
    const profile = { release: RELEASE, ...encodeFeatures(FEATURES) }
    this.control({ join: { member, profile, padding: new Uint8Array(175) } }, {}, to)
  }

  /** Answers an invitation. */
  echo({ nonce, padding }: tutti.Invite.$Properties, to: Endpoint): void {
    this.#hasEchoed = true
    this.control({ willing: { nonce, padding } }, { partBytes: 1_400 }, to)
  }

  /** Calls `act` so many times a second until `endMs`. */
  async repeat(timesPerSecond: number, endMs: number, act: (i: number) => void): Promise<void> {
    const beginMs = performance.now()
    for (let i = 0; performance.now() < endMs; await delay(5)) {
      const due = ((performance.now() - beginMs) / 1_000) * timesPerSecond
      // After a pause of this process, a burst would only fill the queues of the system.
      for (const stop = i + timesPerSecond / 20 + 1; i < due && i < stop; i++) act(i)
    }
  }

  /** Ends the count of the bytes that one kind of request has cost and returned. */
  balance(): void {
    if (this.#bytesOut > 0) this.returns.push(this.#bytesIn / this.#bytesOut)
    this.#bytesIn = 0
    this.#bytesOut = 0
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.balance()
    this.#ear.close()
    this.#mouth.close()
  }

  #read(datagram: Buffer, from: Endpoint): void {
    const index = this.captured.length < CAPTURED_MAX ? this.captured.length : Math.floor(Math.random() * CAPTURED_MAX)
    this.captured[index] = Buffer.from(datagram)
    const bytes = this.#wiretap?.open(datagram) ?? datagram
    const group = groupTag(this.#group)
    for (
      let at = 0;
      at < bytes.length && validateHeader(bytes, at, bytes.length, group) === OK;
      at += lengthOf(bytes, at)
    ) {
      if (kindOf(bytes, at) === DATA) this.#noteData(bytes, at, from)
      else if (kindOf(bytes, at) === CONTROL && stableOf(bytes, at) === 1) this.#noteControl(bytes, at, from)
    }
  }

  #noteData(bytes: Buffer, at: number, from: Endpoint): void {
    this.#noteTag(viewTagOf(bytes, at))
    const rank = rankOf(bytes, at)
    const last = seqOf(bytes, at)
    const before = this.members.get(rank)
    if (before === undefined || ((last - before.last) | 0) > 0) this.members.set(rank, { from, last })
  }

  #noteControl(bytes: Buffer, at: number, from: Endpoint): void {
    const tag = viewTagOf(bytes, at)
    const rank = rankOf(bytes, at)
    const body = tutti.Control.decode(bytes.subarray(at + HEADER_BYTES, at + lengthOf(bytes, at)))
    if (body.beat && rank !== NONE) this.#noteTag(tag)
    this.onControl({ body, from, tag, rank })
  }

  #noteTag(tag: number): void {
    if (tag !== this.tag) this.members.clear()
    this.tag = tag
  }
}
