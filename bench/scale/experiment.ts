import { pino } from 'pino'
import type { Group } from '../../src/group/group.js'
import { openGroup } from '../../src/group/open-group.js'
import type { BufferedPacket } from '../../src/sim/receive-buffer.js'
import { Simulation } from '../../src/sim/simulation.js'
import { CONTROL, HEADER_BYTES, kindOf } from '../../src/wire/header.js'

export interface ScaleOptions {
  readonly members: number
  /** Undefined if all members vote. */
  readonly votersMax: number | undefined
}

/** One sender at full rate. */
export interface ScaleTransfer {
  readonly messagesPerSecond: number
  /** The reports per message, at the member that receives the most. */
  readonly reports: number
  readonly nacks: number
}

/** All times are simulated. */
export interface ScalePoint extends ScaleOptions {
  /** The time from the simultaneous start of all members until `join` has resolved at each, in one view. */
  readonly startMs: number
  /** What the median member, and the busiest one, receive while nobody sends. */
  readonly idlePacketsPerSecond: number
  readonly idleBytesPerSecond: number
  readonly idlePacketsPerSecondMax: number
  readonly lossless: ScaleTransfer
  /** The same transfer with 1 % loss at each receiver. */
  readonly lossy: ScaleTransfer
  /** The time from the silent failure of a host until all others have a view without it. */
  readonly viewChangeMs: number
}

export const SCALE_STEPS = ['start', 'idle', 'no loss', '1 % loss', 'failure'] as const
export type ScaleStep = (typeof SCALE_STEPS)[number]

/** A much shorter transfer would mostly measure how the window opens, and the wait for the last repairs. */
const MESSAGES = 5_000
const MESSAGE_BYTES = 1_000
const IDLE_MS = 2_000
/** Lets the traffic of the step before die down. */
const SETTLE_MS = 1_000
/** 208 KiB, which Linux doubles. */
const RECEIVE_BUFFER_BYTES = 425_984

/** A large group without `votersMax` would warn that it should have that option. */
const QUIET = pino({ enabled: false })

/** Field numbers in `Control` (proto/control.proto). */
const [NACK, REPORT, BEAT, TALLY] = [1, 2, 4, 5]

interface Arrivals {
  packets: number
  bytes: number
  reports: number
  nacks: number
}

/** Runs the production engine of all members in the simulator. */
export async function measureScale(options: ScaleOptions, onStep: (step: ScaleStep) => void): Promise<ScalePoint> {
  const experiment = new Experiment(options)
  const step = <T>(name: ScaleStep, run: () => Promise<T>): Promise<T> => {
    onStep(name)
    return run()
  }
  return {
    ...options,
    startMs: await step('start', () => experiment.start()),
    ...(await step('idle', () => experiment.idle())),
    lossless: await step('no loss', () => experiment.transfer(0)),
    lossy: await step('1 % loss', () => experiment.transfer(0.01)),
    viewChangeMs: await step('failure', () => experiment.failHost()),
  }
}

class Experiment {
  readonly #options: ScaleOptions
  readonly #sim = new Simulation({ receiveBufferBytes: RECEIVE_BUFFER_BYTES })
  readonly #names: readonly string[]
  readonly #groups: Group[] = []
  /** The members whose last view has the expected size. */
  readonly #complete = new Set<Group>()
  #expected: number
  #deliveries = 0

  constructor(options: ScaleOptions) {
    this.#options = options
    this.#names = Array.from({ length: options.members }, (_, i) => `m${i}`)
    this.#expected = options.members
  }

  async start(): Promise<number> {
    const { members, votersMax } = this.#options
    const joining = this.#names.map(async name => {
      const group = await this.#sim.start('scale', { name, votersMax, waiting: () => {}, logger: QUIET }, openGroup)
      group.on('message', () => this.#onDelivered())
      group.on('view', view => this.#complete[view.members.length === this.#expected ? 'add' : 'delete'](group))
      this.#groups.push(group)
    })
    await this.#sim.until(Promise.all(joining))
    await this.#sim.runUntil(() => this.#complete.size === members)
    return this.#sim.nowMs
  }

  async idle(): Promise<Pick<ScalePoint, 'idlePacketsPerSecond' | 'idleBytesPerSecond' | 'idlePacketsPerSecondMax'>> {
    const arrivals = await this.#count(() => this.#sim.run(IDLE_MS))
    const rates = (what: keyof Arrivals) => arrivals.map(each => (each[what] * 1_000) / IDLE_MS).sort((a, b) => a - b)
    const median = arrivals.length >> 1
    return {
      idlePacketsPerSecond: rates('packets')[median],
      idleBytesPerSecond: rates('bytes')[median],
      idlePacketsPerSecondMax: rates('packets').at(-1)!,
    }
  }

  async transfer(loss: number): Promise<ScaleTransfer> {
    const sim = this.#sim
    let ms = 0
    const arrivals = await this.#count(async () => {
      const heal = sim.impair({ loss })
      const startMs = sim.nowMs
      const deliveries = this.#deliveries + MESSAGES * this.#groups.length
      const sending = Promise.all(
        Array.from({ length: MESSAGES }, () => this.#middle.send(new Uint8Array(MESSAGE_BYTES))),
      )
      await sim.until(sending)
      await sim.runUntil(() => this.#deliveries === deliveries)
      ms = sim.nowMs - startMs
      heal()
    })
    const busiest = (what: keyof Arrivals) => Math.max(...arrivals.map(each => each[what])) / MESSAGES
    return { messagesPerSecond: (MESSAGES * 1_000) / ms, reports: busiest('reports'), nacks: busiest('nacks') }
  }

  async failHost(): Promise<number> {
    const sim = this.#sim
    await sim.run(SETTLE_MS)
    const startMs = sim.nowMs
    this.#expected--
    this.#complete.clear()
    sim.crash(this.#middle.self.name, { isSilent: true })
    await sim.runUntil(() => this.#complete.size === this.#expected)
    return sim.nowMs - startMs
  }

  #onDelivered(): void {
    this.#deliveries++
    // Nothing reads the trace, which would keep a line for each of millions of deliveries.
    if (this.#deliveries % MESSAGES === 0) this.#sim.trace.length = 0
  }

  /** An ordinary member, from the junior half of the view. */
  get #middle(): Group {
    const { members } = this.#groups[0].view
    const { name } = members[Math.floor(0.8 * members.length)]
    return this.#groups.find(({ self }) => self.name === name)!
  }

  /** What each member receives during `act`. */
  async #count(act: () => Promise<void>): Promise<Arrivals[]> {
    await this.#sim.run(SETTLE_MS)
    const all = this.#names.map(name => {
      const arrivals = { packets: 0, bytes: 0, reports: 0, nacks: 0 }
      this.#sim.onArrival(name, packet => count(packet, arrivals))
      return arrivals
    })
    await act()
    return all.map(arrivals => ({ ...arrivals }))
  }
}

function count({ bytes, offset, length }: BufferedPacket, arrivals: Arrivals): void {
  arrivals.packets++
  arrivals.bytes += length
  if (kindOf(bytes, offset) !== CONTROL) return
  const field = bytes[offset + HEADER_BYTES] >> 3
  if (field === NACK) arrivals.nacks++
  else if (field === REPORT || field === TALLY || field === BEAT) arrivals.reports++
}
