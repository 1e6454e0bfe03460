import type { SeededRandom } from '../random.js'
import type { SimWorld } from '../sim-world.js'
import { FrameQueue, type QueuedFrame } from './frame-queue.js'
import type { LinkShape, Links } from './links.js'
import { Policer } from './policer.js'

/** The headers of Ethernet, IPv4 and UDP. */
export const FRAMING_BYTES = 42

// With exact times and limits, the sender whose frames come right after a departure would get every place that becomes
// free in a full queue. So interfaces are a little late, and a queue begins to drop a few frames before it is full.
const LATENESS_MAX = 0.5
const EARLY_DROP_BYTES_MAX = 6_000
const EARLY_DROP_SHARE_MAX = 0.25

/** What happened to a frame at a port. */
export type Fate = 'queued' | 'lost' | 'dropped'

interface Host {
  readonly sending: FrameQueue
  readonly port: FrameQueue
  readonly multicasts: FrameQueue
  readonly policer: Policer
  isInBurst: boolean
}

/**
 * One switch that stores and forwards, with all hosts on it.
 *
 *   host ─ send queue ─▶ switch ─ loss ─ policer ─┬─ port's queue ─────┬─▶ host
 *                                                 └─ multicast queue ──┘
 */
export class Switch {
  readonly #world: SimWorld
  readonly #random: SeededRandom
  readonly #links: Links
  readonly #hosts = new Map<string, Host>()

  constructor(world: SimWorld, random: SeededRandom, links: Links) {
    this.#world = world
    this.#random = random
    this.#links = links
  }

  /** Whether all queues are empty. */
  get isIdle(): boolean {
    for (const { sending, port, multicasts } of this.#hosts.values())
      if (sending.bytes + port.bytes + multicasts.bytes > 0) return false
    return true
  }

  /** The bytes in the send queue of a host. */
  sendingBytes(name: string): number {
    return this.#hosts.get(name)?.sending.bytes ?? 0
  }

  /** Queues a frame that a host sends to the switch. Returns false if its send queue is full. */
  send(from: string, frame: QueuedFrame): boolean {
    return this.#host(from).sending.offer(frame, this.#links.of(from).sendQueueBytes)
  }

  /** Queues a frame that has reached the switch at the port of a host. */
  forward(to: string, frame: QueuedFrame, multicast: boolean): Fate {
    const host = this.#host(to)
    const shape = this.#links.of(to)
    if (this.#drawLoss(host, shape) || (multicast && this.#random.chance(shape.multicastLoss))) return 'lost'
    if (!this.#police(host, shape, frame)) return 'dropped'
    const queue = multicast && shape.multicastBytesPerMs !== undefined ? host.multicasts : host.port
    const earlyBytes = this.#random.between(0, Math.min(EARLY_DROP_BYTES_MAX, EARLY_DROP_SHARE_MAX * shape.queueBytes))
    return queue.offer(frame, shape.queueBytes - earlyBytes) ? 'queued' : 'dropped'
  }

  /** Discards the send queue of a host that has gone down. Returns the number of frames that it held. */
  switchOff(name: string): number {
    return this.#hosts.get(name)?.sending.discard() ?? 0
  }

  /**
   * Gilbert's two-state model. A burst ends with probability 1 / `burstPackets`, and begins often enough to make `loss`
   * the mean.
   */
  #drawLoss(host: Host, { loss, burstPackets }: LinkShape): boolean {
    if (burstPackets === 1 || loss === 0) return this.#random.chance(loss)
    const ends = Math.min(1 / burstPackets, (1 - loss) / loss)
    const begins = Math.min(1, loss / (1 - loss) / burstPackets)
    host.isInBurst = this.#random.chance(host.isInBurst ? 1 - ends : begins)
    return host.isInBurst
  }

  #police({ policer }: Host, { policerBytesPerMs, policerBurstBytes }: LinkShape, { bytes }: QueuedFrame): boolean {
    if (policerBytesPerMs === undefined) return true
    return policer.admit(bytes, this.#world.nowMs, policerBytesPerMs, policerBurstBytes)
  }

  #host(name: string): Host {
    const known = this.#hosts.get(name)
    if (known !== undefined) return known
    const bytesPerMs = (): number => this.#links.of(name).bytesPerMs
    const multicastBytesPerMs = (): number => this.#links.of(name).multicastBytesPerMs ?? bytesPerMs()
    const host = {
      sending: new FrameQueue(this.#world, { bytesPerMs, lateness: () => this.#random.between(0, LATENESS_MAX) }),
      port: new FrameQueue(this.#world, { bytesPerMs, lateness: () => 0 }),
      multicasts: new FrameQueue(this.#world, { bytesPerMs: multicastBytesPerMs, lateness: () => 0 }),
      policer: new Policer(),
      isInBurst: false,
    }
    this.#hosts.set(name, host)
    return host
  }
}
