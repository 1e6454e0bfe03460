import type { NetworkHandler, Ports } from '../../src/base/ports.js'
import type { Endpoint } from '../../src/base/types.js'
import { SeededRandom } from '../../src/sim/random.js'

const PACKET_BYTES = 1400
const RECEIVE_BUFFER_BYTES = 8 << 20
const STEP_MS = 1

interface Datagram {
  readonly to: Endpoint | null
  readonly bytes: Uint8Array
  readonly offset: number
  readonly length: number
}

/** A network without sockets and loss between members in one thread. Its clock advances only with `step`. */
export class MemoryWire {
  nowMs = 1_000
  readonly #places: MemberPorts[] = []
  readonly random = new SeededRandom(1)

  /** Adds a member and returns its ports. */
  place(): MemberPorts {
    const place = new MemberPorts(this, 5_001 + this.#places.length)
    this.#places.push(place)
    return place
  }

  /** Advances the clock by a millisecond, delivers all packets, and runs a turn of every member. */
  step(): void {
    this.nowMs += STEP_MS
    for (const from of this.#places) {
      for (const to of this.#places) if (to !== from) to.receive(from.copiesFor(to), from)
    }
    for (const place of this.#places) {
      place.takeSent()
      place.turn()
    }
  }
}

/** The ports of one member. */
export class MemberPorts {
  readonly ports: Ports
  readonly endpoint: Endpoint
  #sent: Datagram[] = []
  #handler: NetworkHandler | undefined
  #turn: (() => void) | undefined
  #fire: (() => void) | undefined
  #fireAtMs = Number.POSITIVE_INFINITY
  readonly #wire: MemoryWire

  constructor(wire: MemoryWire, port: number) {
    this.#wire = wire
    this.endpoint = { address: '10.0.0.1', port }
    const send = (to: Endpoint | null, bytes: Uint8Array, offset: number, length: number) => {
      this.#sent.push({ to, bytes, offset, length })
      return false // the bytes are copied later, outside the measured time
    }
    this.ports = {
      network: {
        endpoint: this.endpoint,
        packetBytes: PACKET_BYTES,
        receiveBufferBytes: RECEIVE_BUFFER_BYTES,
        path: 'trains',
        start: handler => {
          this.#handler = handler
        },
        multicast: (bytes, offset, length) => send(null, bytes, offset, length),
        unicast: send,
        probe: (to, bytes) => send(to, bytes, 0, bytes.length),
        reach: () => {},
        close: async () => {},
      },
      clock: {
        timeOfDay: () => 0,
        now: () => wire.nowMs,
        defer: turn => {
          this.#turn = turn
        },
        arm: (atMs, fire) => {
          this.#fireAtMs = atMs
          this.#fire = fire
        },
        disarm: () => {
          this.#fireAtMs = Number.POSITIVE_INFINITY
        },
      },
      random: wire.random,
    }
  }

  /** Copies of the datagrams that were sent from here to `to`, in memory of their own as if read from a socket. */
  copiesFor(to: MemberPorts): Uint8Array[] {
    return this.#sent
      .filter(datagram => datagram.to === null || datagram.to.port === to.endpoint.port)
      .map(({ bytes, offset, length }) => bytes.slice(offset, offset + length))
  }

  takeSent(): Datagram[] {
    return this.#sent.splice(0)
  }

  receive(datagrams: readonly Uint8Array[], from: MemberPorts): void {
    for (const bytes of datagrams) this.#handler!.datagram(bytes, from.endpoint, true)
  }

  /** Runs timers that are due and the end of the member's turn. */
  turn(): void {
    if (this.#fireAtMs <= this.#wire.nowMs) {
      this.#fireAtMs = Number.POSITIVE_INFINITY
      this.#fire!()
    }
    while (this.#turn !== undefined) {
      const turn = this.#turn
      this.#turn = undefined
      turn()
    }
  }
}
