import { setTimeout as sleep } from 'node:timers/promises'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { runEcho } from '../harness/echo.js'
import { type Latency, latencyOf, median } from '../harness/figures.js'
import { Forked } from '../harness/forked.js'
import { freeGroup } from '../harness/ports.js'
import type { LatencyCommand, LatencyReply } from '../harness/settings.js'
import { type Periods, runTutti } from '../harness/throughput.js'

export interface LatencyOptions extends Periods {
  readonly members?: number
  /** Size of the messages that make up the load. Default 1,000. */
  readonly bytes?: number
  /** Number of latencies measured at each load. Default 5,000. */
  readonly samples?: number
  /** Default 3. */
  readonly repetitions?: number
  /** Called after each measurement. */
  readonly onRun?: (what: string, latency: Latency) => void
}

/** Latency at one load. */
export interface LatencyPoint extends Latency {
  /** Share of the highest rate in total order. At 0, the group carries only the timed messages. */
  readonly load: number
  /** Messages per second that all members were to send, and that the measuring member delivered. */
  readonly offeredPerSecond: number
  readonly deliveredPerSecond: number
  readonly runs: readonly Latency[]
}

export interface LatencyResult {
  readonly members: number
  readonly bytes: number
  /** Highest rate in total order, measured in the same rounds. */
  readonly messagesPerSecondMax: number
  /** Round trip of a packet over bare UDP. */
  readonly echo: Latency
  readonly points: readonly LatencyPoint[]
  /** Median without load relative to the median of the echo. */
  readonly ofEcho: number
}

const LOADS = [0, 0.1, 0.5, 0.8]
/** Pause between the start of a load and the first sample, and between two loads. */
const SETTLE_MS = 500
/** A measurement ends after this time, even if it has fewer samples than requested. */
const PROBE_MS_MAX = 20_000

type Run = Latency & { readonly offeredPerSecond: number; readonly deliveredPerSecond: number }

/**
 * Latency in total order, from the `offer` of a message to its delivery at the member that sent it. The member sends
 * one timed message at a time, and is not the sequencer.
 */
export async function runW3(options: LatencyOptions = {}): Promise<LatencyResult> {
  rejectUnknownOptions(
    'runW3',
    options,
    new Set(['members', 'bytes', 'samples', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { members = 4, bytes = 1000, samples = 5000, repetitions = 3, onRun } = options
  const shape = { members, senders: members, bytes, trains: true }
  const way = { order: 'total', safe: false } as const
  const echoes: Latency[] = []
  const maxima: number[] = []
  const runs = LOADS.map((): Run[] => [])
  for (let i = 0; i < repetitions; i++) {
    echoes.push(await runEcho(samples))
    onRun?.('bare port, round trip', echoes[i])
    maxima.push((await runTutti(shape, way, options)).messagesPerSecond)
    const group = new LatencyGroup({ ...shape, ...way, ...freeGroup(), interface: '127.0.0.1' }, members)
    try {
      await group.assembled()
      for (const [l, load] of LOADS.entries()) {
        runs[l].push(await group.measure(load * maxima[i], samples))
        onRun?.(load === 0 ? 'no load' : `load ${load * 100} %`, runs[l][i])
      }
    } finally {
      await group.stop()
    }
  }
  const echo = medianOf(echoes)
  const points = LOADS.map((load, l) => ({
    load,
    ...medianOf(runs[l]),
    offeredPerSecond: median(runs[l].map(run => run.offeredPerSecond)),
    deliveredPerSecond: median(runs[l].map(run => run.deliveredPerSecond)),
    runs: runs[l],
  }))
  const ofEcho = points[0].p50Ms / echo.p50Ms
  return { members, bytes, messagesPerSecondMax: median(maxima), echo, points, ofEcho }
}

/** The same without load, in one run. */
export async function idleLatency(members: number, samples: number): Promise<Latency> {
  const settings = {
    members,
    senders: members,
    bytes: 1000,
    trains: true,
    order: 'total',
    safe: false,
    program: 'message',
  }
  const group = new LatencyGroup({ ...settings, ...freeGroup(), interface: '127.0.0.1' }, members)
  try {
    await group.assembled()
    return medianOf([await group.measure(0, samples)])
  } finally {
    await group.stop()
  }
}

/** The member processes of one round. One of them measures. */
class LatencyGroup {
  readonly #members: Forked<LatencyReply>[]
  #measuring!: Forked<LatencyReply>

  constructor(settings: object, members: number) {
    this.#members = Array.from(
      { length: members },
      (_, rank) => new Forked<LatencyReply>('latency-member.js', { ...settings, rank }),
    )
  }

  async assembled(): Promise<void> {
    const replies = await Promise.all(this.#members.map(member => member.next()))
    // The sequencer, rank 0, delivers its own messages without waiting for an order.
    this.#measuring = this.#members[replies.findIndex(reply => reply.kind === 'ready' && reply.rank !== 0)]
  }

  async measure(perSecond: number, samples: number): Promise<Run> {
    this.#load(perSecond)
    await sleep(SETTLE_MS)
    const before = await this.#count()
    const reply = await this.#ask({ kind: 'probe', samples, msMax: PROBE_MS_MAX })
    const after = await this.#count()
    this.#load(0)
    await sleep(SETTLE_MS)
    const ms = reply.kind === 'latencies' ? reply.ms : []
    const deliveredPerSecond = ((after.messages - before.messages) * 1000) / (after.atMs - before.atMs)
    return { ...latencyOf(Float64Array.from(ms)), offeredPerSecond: perSecond, deliveredPerSecond }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#members.map(member => member.stop()))
  }

  #load(perSecond: number): void {
    for (const member of this.#members) {
      member.tell({ kind: 'load', perSecond: perSecond / this.#members.length } satisfies LatencyCommand)
    }
  }

  async #count(): Promise<{ readonly atMs: number; readonly messages: number }> {
    const reply = await this.#ask({ kind: 'count' })
    return reply.kind === 'count' ? reply : { atMs: Number.NaN, messages: Number.NaN }
  }

  #ask(command: LatencyCommand): Promise<LatencyReply> {
    return this.#measuring.ask(command)
  }
}

function medianOf(runs: readonly Latency[]): Latency {
  return {
    p50Ms: median(runs.map(run => run.p50Ms)),
    p99Ms: median(runs.map(run => run.p99Ms)),
    samples: Math.min(...runs.map(run => run.samples)),
  }
}
