import { EventEmitter } from 'node:events'
import { emitWarning } from 'node:process'
import { Mismatches } from '../mismatches.js'
import type { NetworkPort, Ports } from '../ports.js'
import type { Keyring } from '../seal/keyring.js'
import { SealedNetwork } from '../seal/sealed-network.js'
import type { Endpoint, MemberReport } from '../types.js'
import { hash32 } from '../wire/checksum.js'
import { ControlReader, encodeControl } from '../wire/control-codec.js'
import { CONTROL, judge, kindOf, NO_RANK, OK } from '../wire/header.js'
import { CONTROL_BYTES_MAX } from '../wire/limits.js'
import { isSealedFor, SEAL_BYTES } from '../wire/sealed.js'
import { Surveyor } from '../wire/survey.js'
import { invisibleDifference } from './option-warnings.js'

interface ObserverEvents {
  /** A member has answered `survey`. */
  report: [report: MemberReport]
  /** The network has failed. It is tried again with the next `survey`. */
  error: [error: Error]
}

/** Receives the reports of the members of a group without joining it. Created by `openObserver`. */
export class Observer extends EventEmitter<ObserverEvents> {
  /** The group's name. */
  readonly name: string
  readonly #groupTag: number
  readonly #network: NetworkPort
  readonly #mismatches: Mismatches
  readonly #requestBytes: number
  readonly #surveyor: Surveyor
  readonly #reader = new ControlReader()

  /** @internal Use `openObserver`. */
  constructor(group: string, { network, clock, random, cipher }: Ports, keyring?: Keyring) {
    super()
    this.name = group
    const difference = invisibleDifference(group)
    if (difference !== undefined) emitWarning(difference, { type: 'TuttiWarning', code: 'TUTTI_GROUP_NAME' })
    this.#groupTag = hash32(new TextEncoder().encode(group))
    const mismatches = new Mismatches(clock, (code, text) => emitWarning(text, { type: 'TuttiWarning', code }))
    this.#mismatches = mismatches
    this.#network = keyring ? new SealedNetwork(network, { group, keyring, cipher, clock, mismatches }) : network
    this.#requestBytes = CONTROL_BYTES_MAX - (keyring ? SEAL_BYTES : 0)
    this.#surveyor = new Surveyor(() => random.next())
    this.#network.start({
      datagram: (bytes, from) => this.#receive(bytes, from),
      failed: error => void (this.listenerCount('error') > 0 && this.emit('error', error)),
      refused: () => {},
      overflowed: () => {},
    })
  }

  /** Requests the reports of all members, which follow in events 'report'. A member answers at most once a second. */
  survey(): undefined {
    const frame = { groupTag: this.#groupTag, viewTag: 0, rank: NO_RANK, packetBytes: CONTROL_BYTES_MAX }
    for (const packet of encodeControl(this.#surveyor.request(this.#requestBytes), frame)) {
      this.#network.multicast(packet, 0, packet.length)
    }
  }

  close(): Promise<void> {
    return this.#network.close()
  }

  #receive(bytes: Uint8Array, from: Endpoint): void {
    if (isSealedFor(this.name, bytes)) return this.#mismatches.report('missing', from)
    if (judge(bytes, 0, bytes.length, this.#groupTag) !== OK || kindOf(bytes, 0) !== CONTROL) return
    const surveyed = this.#reader.read(bytes, 0, from)?.surveyed
    const report = surveyed && this.#surveyor.read(surveyed, from)
    if (report) this.emit('report', report)
  }
}
