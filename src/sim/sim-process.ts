import { invariant } from '../base/errors.js'
import type { NetworkHandler } from '../base/ports.js'
import type { Endpoint } from '../base/types.js'
import type { PacketFate } from './account/packet-log.js'
import type { SharedCores } from './cores.js'
import { SimEvent } from './event-heap.js'
import type { SeededRandom } from './random.js'
import { type BufferedPacket, ReceiveBuffer } from './receive-buffer.js'
import { type ClockHost, SimClock } from './sim-clock.js'
import type { SimWorld } from './sim-world.js'

/** Duration of a turn of the event loop, and of each datagram read in it. Packets that arrive meanwhile wait. */
const TURN_MS = 0.01
const DATAGRAM_MS = 0.01
/** Largest number of reads from one socket in a turn, as in libuv. */
const READS_MAX = 32
/** Probability that a packet joins the train before it, if it can. */
const COUPLING = 0.9

/**
 * The process of one member: an event loop as in Node, with a timer, two sockets and deferred callbacks. A turn runs
 * the timer if it is due, then reads the sockets, then runs the deferred callbacks.
 */
export class SimProcess implements ClockHost {
  readonly name: string
  readonly path: 'trains' | 'datagrams'
  readonly clock: SimClock
  readonly random: SeededRandom
  readonly #world: SimWorld
  readonly #multicasts: ReceiveBuffer
  readonly #unicasts: ReceiveBuffer
  readonly #onTurn: (process: SimProcess) => void
  /** Called for each packet that reaches a socket. */
  onArrival: ((packet: BufferedPacket) => void) | undefined
  /** How long the last datagram has waited in its socket. The path `datagrams` has no FFI, and does not know. */
  waitedMs = 0
  #handler: NetworkHandler | undefined
  #refusals: Endpoint[] = []
  #deferred: (() => void)[] = []
  #busyUntilMs = 0
  #pausedUntilMs = 0
  /** The turn for work that is ready. It is in the heap at most once. */
  readonly #readyTurn = new Turn(this)
  #isEntered = false
  /**
   * Time of the earliest turn that was entered for the timer. Later turns that were entered before it have no effect.
   */
  #timerTurnAtMs = Infinity
  /** Undefined unless turns take time. */
  readonly #cores: SharedCores | undefined
  /** If turns take time: the datagrams that leave when this one ends, and the bytes that it has handled. */
  readonly #unsent: (() => void)[] = []
  #turnBytes = 0
  #isDeaf = false
  #stopped = false

  constructor(
    name: string,
    world: SimWorld,
    random: SeededRandom,
    path: 'trains' | 'datagrams',
    receiveBufferBytes: number,
    onTurn: (process: SimProcess) => void,
    cores?: SharedCores,
  ) {
    this.#cores = cores
    this.name = name
    this.path = path
    this.random = random
    this.clock = new SimClock(this, random.below(2 ** 30) / 1024)
    this.#world = world
    this.#multicasts = new ReceiveBuffer(receiveBufferBytes)
    this.#unicasts = new ReceiveBuffer(receiveBufferBytes)
    this.#onTurn = onTurn
  }

  get nowMs(): number {
    return this.#world.nowMs
  }

  get stopped(): boolean {
    return this.#stopped
  }

  get isStarted(): boolean {
    return this.#handler !== undefined
  }

  get isPaused(): boolean {
    return this.nowMs < this.#pausedUntilMs
  }

  /** Whether the process has deferred callbacks that can run now. */
  get urgent(): boolean {
    return !this.#stopped && this.#deferred.length > 0 && this.#pausedUntilMs <= this.nowMs
  }

  start(handler: NetworkHandler): void {
    invariant(this.#handler === undefined && !this.#isDeaf, 'a port is started once, before it is closed')
    this.#handler = handler
    this.reschedule()
  }

  /** Runs no turn until then. The sockets still receive as long as they have room. */
  pause(untilMs: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs)
  }

  /** Like `pause`, but the clock stands still too. */
  suspend(ms: number): void {
    this.pause(this.nowMs + ms)
    this.clock.suspend(ms)
  }

  /** Others reach the process at `endpoint` from now on. */
  onMoved(endpoint: Endpoint): void {
    this.defer(() => this.#handler?.moved?.(endpoint))
  }

  /** Closes the sockets. Packets in them and on the way to them are lost. */
  closeSockets(): void {
    this.#handler = undefined
    this.#isDeaf = true
  }

  /** Ends the process: it reads nothing, sends nothing and fires no timer after this. */
  stop(): void {
    this.#stopped = true
    this.closeSockets()
    this.#deferred = []
    this.#unsent.length = 0
    this.clock.disarm()
  }

  defer(turn: () => void): void {
    if (this.#stopped) return
    this.#deferred.push(turn)
    this.reschedule()
    this.#world.wake()
  }

  /** Calls `transmit` at once, or when the turn has had its time. */
  send(bytes: number, transmit: () => void): void {
    if (this.#cores === undefined) return transmit()
    this.#turnBytes += bytes
    this.#unsent.push(transmit)
    this.reschedule()
  }

  arrive(packet: BufferedPacket): PacketFate {
    if (this.#stopped || this.#isDeaf) return 'finds no process'
    this.onArrival?.(packet)
    const fits = (packet.multicast ? this.#multicasts : this.#unicasts).put(packet, this.nowMs)
    this.reschedule()
    return fits ? 'arrives' : 'dropped by the full socket'
  }

  /** Called when the host of a probed endpoint reports that no process listens there. */
  refuse(endpoint: Endpoint): void {
    if (this.#stopped || this.#isDeaf) return
    this.#refusals.push(endpoint)
    this.reschedule()
  }

  reschedule(): void {
    const atMs = this.#nextTurnMs()
    if (this.#isReady) {
      if (this.#isEntered) return
      this.#isEntered = true
      this.#world.at(atMs, this.#readyTurn)
    } else if (atMs < this.#timerTurnAtMs) {
      this.#timerTurnAtMs = atMs
      this.#world.at(atMs, new Turn(this))
    }
  }

  /** Called when an entered turn is due. */
  onTurnDue(turn: Turn): void {
    if (turn === this.#readyTurn) this.#isEntered = false
    else if (turn.atMs === this.#timerTurnAtMs) this.#timerTurnAtMs = Infinity
    if (this.#unsent.length > 0 && this.#nextTurnMs() <= this.nowMs)
      for (const transmit of this.#unsent.splice(0)) transmit()
    if (this.#nextTurnMs() <= this.nowMs) this.#turn()
    this.reschedule()
  }

  get #isReady(): boolean {
    if (this.#deferred.length + this.#unsent.length > 0) return true
    return (
      this.#handler !== undefined && !(this.#multicasts.empty && this.#unicasts.empty && this.#refusals.length === 0)
    )
  }

  #nextTurnMs(): number {
    if (this.#stopped) return Infinity
    const coreAtMs = this.#unsent.length > 0 ? 0 : (this.#cores?.freeAtMs ?? 0)
    return Math.max(this.#isReady ? this.nowMs : this.clock.fireAtMs, this.#busyUntilMs, this.#pausedUntilMs, coreAtMs)
  }

  #turn(): void {
    this.#onTurn(this)
    if (this.clock.fireAtMs <= this.nowMs) this.clock.fire()
    let reads = 0
    // The kernel decides which of two ready sockets is read first.
    const multicastFirst = this.random.chance(0.5)
    reads += this.#read(multicastFirst ? this.#multicasts : this.#unicasts)
    reads += this.#read(multicastFirst ? this.#unicasts : this.#multicasts)
    if (this.#refusals.length > 0) for (const endpoint of this.#refusals.splice(0)) this.#handler?.refused(endpoint)
    const deferred = this.#deferred
    this.#deferred = []
    for (const turn of deferred) turn()
    this.#busyUntilMs = this.nowMs + TURN_MS + reads * DATAGRAM_MS
    if (this.#cores) this.#busyUntilMs = this.#cores.run(this.#turnBytes, this.random, this.#busyUntilMs)
    this.#turnBytes = 0
    this.#world.onTurnTaken()
  }

  #read(buffer: ReceiveBuffer): number {
    const handler = this.#handler
    if (handler === undefined) return 0
    let reads = 0
    for (; reads < READS_MAX && !buffer.empty && !this.#isDeaf; reads++) {
      const { bytes, from, multicast, slab } = buffer.take(this.#coupled)
      if (this.path === 'trains') this.waitedMs = this.nowMs - buffer.lastArrivedAtMs
      this.#turnBytes += bytes.length
      handler.datagram(bytes, from, multicast, slab, buffer.empty)
    }
    if (buffer.dropped > 0) {
      handler.overflowed(buffer.dropped)
      buffer.dropped = 0
    }
    return reads
  }

  readonly #coupled = (): boolean => this.path === 'trains' && this.random.chance(COUPLING)
}

class Turn extends SimEvent {
  readonly #process: SimProcess

  constructor(process: SimProcess) {
    super()
    this.#process = process
  }

  fire(): void {
    this.#process.onTurnDue(this)
  }
}
