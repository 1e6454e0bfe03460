import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { mediansOf, type ThroughputFigures } from '../harness/figures.js'
import { whyNoNamespaces } from '../harness/namespaces/availability.js'
import { Lan } from '../harness/namespaces/lan.js'
import type { Way } from '../harness/settings.js'
import { nameOf, type Periods, runTutti } from '../harness/throughput.js'

export interface LossOptions extends Periods {
  readonly members?: number
  /** Default 1,000. */
  readonly bytes?: number
  /** Shares of packets that each receiver loses at random. Default 0, 1, 5 and 10. */
  readonly lossPercents?: readonly number[]
  /** Default 3. */
  readonly repetitions?: number
  /** Called after each run. */
  readonly onRun?: (what: string, figures: ThroughputFigures) => void
}

/** Goodput of one order at one rate of loss. */
export interface LossPoint extends Way {
  readonly lossPercent: number
  /** Medians of all runs. */
  readonly tutti: ThroughputFigures
  /** Messages per second relative to the lowest rate of loss that was measured. */
  readonly ofLossless: number
  /** Packets that the switch dropped in all runs, and their mean size. */
  readonly dropped: { readonly packets: number; readonly bytesMean: number }
  readonly runs: readonly ThroughputFigures[]
}

export interface LossResult {
  readonly members: number
  readonly bytes: number
  readonly points: readonly LossPoint[]
}

const PACKET_BYTES_MAX = 1500

/**
 * Runs the workloads of W1 and W2 between network namespaces. The switch between them drops packets at random on the
 * way to each receiver. If network namespaces are not available, it returns the reason instead.
 */
export async function runW5(options: LossOptions = {}): Promise<LossResult | { readonly skipped: string }> {
  rejectUnknownOptions(
    'runW5',
    options,
    new Set(['members', 'bytes', 'lossPercents', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const skipped = whyNoNamespaces()
  if (skipped !== undefined) return { skipped }
  const { members = 4, bytes = 1000, lossPercents = [0, 1, 5, 10] } = options
  const { repetitions = 3, onRun } = options
  const shape = { members, senders: members, bytes, trains: true }
  const ways: Way[] = [
    { order: 'fifo', safe: false },
    { order: 'total', safe: false },
  ]
  const cells = lossPercents.flatMap(lossPercent => ways.map(way => new Cell(lossPercent, way)))
  for (let i = 0; i < repetitions; i++) {
    for (const cell of cells) {
      const { lossPercent, way } = cell
      const hosts = Lan.lossy(members, lossPercent)
      try {
        const figures = await runTutti(shape, way, options, hosts)
        cell.add(figures, hosts.dropped)
        onRun?.(`${nameOf(way)}, ${lossPercent} % lost`, figures)
      } finally {
        hosts.remove()
      }
    }
  }
  return { members, bytes, points: cells.map(cell => cell.point(cells)) }
}

/** All runs of one order at one rate of loss. */
class Cell {
  readonly lossPercent: number
  readonly way: Way
  readonly #runs: ThroughputFigures[] = []
  #packets = 0
  #bytes = 0

  constructor(lossPercent: number, way: Way) {
    this.lossPercent = lossPercent
    this.way = way
  }

  add(figures: ThroughputFigures, dropped: { readonly packets: number; readonly bytes: number }): void {
    const { messagesPerSecond, megabytesPerSecond, cpuMicrosPerMessage } = figures
    this.#runs.push({ messagesPerSecond, megabytesPerSecond, cpuMicrosPerMessage })
    this.#packets += dropped.packets
    this.#bytes += dropped.bytes
    // The switch must drop single packets. It drops whole trains where the sending interface does not segment them.
    if (this.#bytes <= this.#packets * PACKET_BYTES_MAX) return
    const mean = Math.round(this.#bytes / this.#packets)
    throw new Error(
      `the switch dropped trains instead of packets (${mean} bytes each), which makes the figures invalid`,
    )
  }

  point(cells: readonly Cell[]): LossPoint {
    const tutti = mediansOf(this.#runs)
    const lossless = cells.find(({ way }) => way === this.way)!
    return {
      lossPercent: this.lossPercent,
      ...this.way,
      tutti,
      ofLossless: tutti.messagesPerSecond / mediansOf(lossless.#runs).messagesPerSecond,
      dropped: { packets: this.#packets, bytesMean: this.#packets === 0 ? 0 : this.#bytes / this.#packets },
      runs: this.#runs,
    }
  }
}
