import { optionError, type TuttiError } from '../../base/errors.js'
import { asMs, asNumber, asShare } from '../../base/input/quantities.js'
import { forwardingTo, NetworkDecorator } from '../../base/network-decorator.js'
import type { NetworkHandler, NetworkPort } from '../../base/ports.js'
import { unknownName } from '../../base/unknown-options.js'
import { HEADER_BYTES, lengthOf } from '../../wire/header.js'

/**
 * Faults for the packets that a member receives. Probabilities range from 0 to 1, and apply to each packet
 * independently.
 */
export interface PacketFaults {
  readonly loss: number
  readonly duplicate: number
  readonly reorder: number
  readonly corrupt: number
  readonly delayMsMin: number
  readonly delayMsMax: number
}

const DELAY_MS_MAX = 60_000
const CHANCES = ['loss', 'duplicate', 'reorder', 'corrupt'] as const
const EXAMPLE = 'loss=0.1,duplicate=0.01,reorder=0.05,corrupt=0.001,delay=5..20ms'
/** How long a reordered packet is held back, so that later ones overtake it. */
const REORDER_MS = 2

/** Reads a specification like EXAMPLE. Faults that it does not name never happen. */
export function parseFaults(spec: string): PacketFaults {
  const faults = { loss: 0, duplicate: 0, reorder: 0, corrupt: 0, delayMsMin: 0, delayMsMax: 0 }
  for (const part of spec.split(',')) {
    const [name, value = ''] = part.split(/=(.*)/).map(each => each.trim())
    if (name === 'delay') [faults.delayMsMin, faults.delayMsMax] = delaysOf(value)
    else {
      const fault = CHANCES.find(known => known === name)
      if (fault === undefined) throw wrong(unknownName('fault', name, new Set([...CHANCES, 'delay'])))
      faults[fault] = chanceOf(fault, value)
    }
  }
  return faults
}

function chanceOf(fault: string, text: string): number {
  const chance = asShare(text)
  if (typeof chance === 'number' && chance >= 0 && chance <= 1) return chance
  throw wrong(`${fault} must be a probability from 0 to 1, or from 0% to 100%, not '${text}'`)
}

/** Reads `5ms`, `5..20ms` or `500ms..1s`. */
function delaysOf(text: string): [minMs: number, maxMs: number] {
  const [first, last = first] = text.split(/\.\.(.*)/)
  const [unit] = /[a-z]+$/i.exec(last) ?? []
  const minMs = asMs(typeof asNumber(first) === 'number' ? first.trim() + unit : first)
  const maxMs = asMs(last)
  if (unit === undefined || typeof minMs !== 'number' || typeof maxMs !== 'number')
    throw wrong(`a delay must be a time or a range with a unit, such as 5ms, 1s or 5..20ms, not '${text}'`)
  if (maxMs < minMs) throw wrong(`the delay '${text}' must have its shorter time first`)
  if (maxMs > DELAY_MS_MAX) throw wrong(`a delay must be at most ${DELAY_MS_MAX}ms, not '${text}'`)
  return [minMs, maxMs]
}

function wrong(message: string): TuttiError {
  return optionError(`faults: ${message}; for example ${EXAMPLE}`)
}

/** Passes a packet or a train on to the layer above. */
type Deliver = (bytes: Uint8Array) => void

/**
 * A network port that loses, duplicates, reorders, corrupts and delays incoming packets, drawn from one seed. The
 * faults come after UDP's own checksum, so only a packet's checksum detects a corrupted one.
 *
 * Each packet of a train has its own faults, and the packets that still arrive at the same time stay one train. So the
 * layer above meets trains as it does without faults.
 */
export class FaultyNetwork extends NetworkDecorator {
  readonly #faults: PacketFaults
  readonly #timers = new Set<NodeJS.Timeout>()
  #isClosed = false
  #state: number

  constructor(network: NetworkPort, faults: PacketFaults, seed: number) {
    super(network)
    this.#faults = faults
    this.#state = seed >>> 0
  }

  start(handler: NetworkHandler): void {
    this.inner.start({
      ...forwardingTo(handler),
      datagram: (bytes, from, multicast) => {
        this.#receive(bytes, arrived => handler.datagram(arrived, from, multicast))
      },
    })
  }

  /** The inner port knows only its last datagram, which need not be the one that is delivered. */
  override waitedMs(): number {
    return 0
  }

  close(): Promise<void> {
    this.#isClosed = true
    for (const timer of this.#timers) clearTimeout(timer)
    this.#timers.clear()
    return this.inner.close()
  }

  #receive(datagram: Uint8Array, deliver: Deliver): void {
    const { loss, duplicate } = this.#faults
    const received = packetsOf(datagram).filter(() => !this.#drawChance(loss))
    const copies = received.filter(() => this.#drawChance(duplicate))
    this.#pass(received, deliver)
    this.#pass(copies, deliver)
  }

  /** Delivers packets after their delays; those with the same delay as one train. */
  #pass(packets: readonly Uint8Array[], deliver: Deliver): void {
    const trains = new Map<number, Uint8Array[]>()
    for (const packet of packets) {
      const delayMs = this.#drawDelayMs()
      const train = trains.get(delayMs)
      // A corrupted packet arrives alone: in a train, a receiver may drop all packets behind a broken header.
      if (this.#drawChance(this.#faults.corrupt)) this.#later(delayMs, this.#corrupted(packet), deliver)
      else if (train === undefined) trains.set(delayMs, [packet])
      else train.push(packet)
    }
    for (const [delayMs, train] of trains) this.#later(delayMs, joined(train), deliver)
  }

  #later(delayMs: number, bytes: Uint8Array, deliver: Deliver): void {
    if (this.#isClosed) return
    if (delayMs === 0) return deliver(bytes)
    const timer = setTimeout(() => {
      this.#timers.delete(timer)
      deliver(bytes)
    }, delayMs)
    this.#timers.add(timer)
  }

  /** In whole milliseconds, the resolution of timers. */
  #drawDelayMs(): number {
    const { delayMsMin, delayMsMax, reorder } = this.#faults
    const delayMs = Math.ceil(delayMsMin + this.#draw() * (delayMsMax - delayMsMin))
    if (!this.#drawChance(reorder)) return delayMs
    return delayMs + REORDER_MS
  }

  /** A copy with one wrong bit. */
  #corrupted(packet: Uint8Array): Uint8Array {
    const copy = packet.slice()
    copy[Math.floor(this.#draw() * copy.length)] ^= 1 << Math.floor(this.#draw() * 8)
    return copy
  }

  #drawChance(chance: number): boolean {
    return this.#draw() < chance
  }

  /** The next random number, at least 0 and below 1 (Mulberry32). */
  #draw(): number {
    this.#state = (this.#state + 0x6d2b79f5) | 0
    let t = Math.imul(this.#state ^ (this.#state >>> 15), 1 | this.#state)
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32
  }
}

/** Cuts a datagram into its packets by the length in each header. Bytes without a valid length count as one packet. */
function packetsOf(datagram: Uint8Array): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (let at = 0; at < datagram.length;) {
    const length = lengthOf(datagram, at)
    const end = length >= HEADER_BYTES ? at + length : datagram.length
    packets.push(datagram.subarray(at, end))
    at = end
  }
  return packets
}

/** Copies packets into one train. A copy, because the port below may write to their memory again. */
const joined = (packets: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(packets))
