import type { LinkScenario } from './scenario.js'

/** The latency of a feed's messages at one member, in ms. */
export interface FeedLatency {
  readonly p99Ms: number
  readonly maxMs: number
}

export type FeedTiming = Pick<LinkScenario, 'intervalMs' | 'batchMessages' | 'warmUpMs' | 'measureMs'>

export function feedMessage(serial: number, bytes: number): Uint8Array {
  const data = new Uint8Array(bytes)
  new DataView(data.buffer).setUint32(0, serial)
  return data
}

export const serialOf = (data: Uint8Array): number => new DataView(data.buffer, data.byteOffset).getUint32(0)

/** How long after the start of a feed its message with this serial number is due. */
export const dueMsOf = (serial: number, { intervalMs = 0, batchMessages = 1 }: FeedTiming): number =>
  Math.floor(serial / batchMessages) * intervalMs

/**
 * Times the messages that are due within a period. Latency counts from when a message was due, so a sender that falls
 * behind cannot hide it.
 */
export class FeedMeter {
  readonly #startMs: number
  readonly #timing: FeedTiming
  /** For each member, when its messages have arrived, by serial number. */
  readonly #arrivalsMs = new Map<string, number[]>()

  /** @param startMs  when the feeds start */
  constructor(startMs: number, timing: FeedTiming) {
    this.#startMs = startMs
    this.#timing = timing
  }

  onArrival(from: string, serial: number, nowMs: number): void {
    const arrivalsMs = this.#arrivalsMs.getOrInsertComputed(from, () => [])
    arrivalsMs[serial] = nowMs - this.#startMs
  }

  /** Call it after the period. Messages that have not arrived count with their age at its end. */
  read(from: string): FeedLatency {
    const { warmUpMs, measureMs } = this.#timing
    const endMs = warmUpMs + measureMs
    const arrivalsMs = this.#arrivalsMs.get(from) ?? []
    const all: number[] = []
    for (let serial = 0; dueMsOf(serial, this.#timing) < endMs; serial++) {
      const dueMs = dueMsOf(serial, this.#timing)
      if (dueMs >= warmUpMs) all.push(Math.min(arrivalsMs[serial] ?? endMs, endMs) - dueMs)
    }
    all.sort((a, b) => a - b)
    return { p99Ms: all[Math.floor(0.99 * (all.length - 1))] ?? 0, maxMs: all.at(-1) ?? 0 }
  }
}
