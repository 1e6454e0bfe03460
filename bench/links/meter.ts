/** Beside the bulk data, two members send a small message at this interval. */
export const SMALL_INTERVAL_MS = 10
export const SMALL_BYTES = 16

/** Who sends a small message: a member that also sends bulk data, or one that does not. */
export const SOURCES = ['sender', 'other'] as const
export type TrafficSource = (typeof SOURCES)[number]

/** What one member has received. */
export interface MeterReading {
  /** Bulk payload of other members. */
  readonly bytes: number
  /** The 99th percentile of the latency of small messages, for each source that the member expects. */
  readonly p99Ms: Readonly<Partial<Record<TrafficSource, number>>>
}

/** All members must share the clock of `nowMs`. */
export function smallMessage(source: TrafficSource, nowMs: number): Uint8Array {
  const data = new Uint8Array(SMALL_BYTES)
  new DataView(data.buffer).setFloat64(0, nowMs)
  data[8] = SOURCES.indexOf(source)
  return data
}

/** Counts what arrives within a period. */
export class Meter {
  readonly #fromMs: number
  readonly #untilMs: number
  readonly #latenciesMs: Record<TrafficSource, number[]> = { sender: [], other: [] }
  /** When the last small message that has arrived was sent. */
  readonly #lastSentMs: Record<TrafficSource, number>
  #bytes = 0

  /** @param startMs  when the senders start */
  constructor(startMs: number, { warmUpMs, measureMs }: { readonly warmUpMs: number; readonly measureMs: number }) {
    this.#fromMs = startMs + warmUpMs
    this.#untilMs = this.#fromMs + measureMs
    this.#lastSentMs = { sender: startMs, other: startMs }
  }

  bulk(bytes: number, nowMs: number): void {
    if (this.measures(nowMs)) this.#bytes += bytes
  }

  onSmallMessage(data: Uint8Array, nowMs: number): void {
    if (nowMs >= this.#untilMs) return
    const source = SOURCES[data[8]]
    const sentMs = new DataView(data.buffer, data.byteOffset).getFloat64(0)
    this.#lastSentMs[source] = sentMs
    if (this.measures(nowMs)) this.#latenciesMs[source].push(nowMs - sentMs)
  }

  /** Call it after the period. Small messages that have not arrived count with their age at its end. */
  read(expected: readonly TrafficSource[]): MeterReading {
    const p99Of = (source: TrafficSource): number => {
      const all = [...this.#latenciesMs[source]]
      for (let ms = this.#lastSentMs[source] + SMALL_INTERVAL_MS; ms < this.#untilMs; ms += SMALL_INTERVAL_MS)
        all.push(this.#untilMs - ms)
      return all.sort((a, b) => a - b)[Math.floor(0.99 * (all.length - 1))]
    }
    return { bytes: this.#bytes, p99Ms: Object.fromEntries(expected.map(source => [source, p99Of(source)])) }
  }

  measures(nowMs: number): boolean {
    return nowMs >= this.#fromMs && nowMs < this.#untilMs
  }
}
