/** Throughput of a group. */
export interface ThroughputFigures {
  /** Messages that one receiver delivers, from all senders together, its own included. */
  readonly messagesPerSecond: number
  readonly megabytesPerSecond: number
  /** CPU time of all processes divided by the deliveries of all members. */
  readonly cpuMicrosPerMessage: number
}

export function mediansOf(runs: readonly ThroughputFigures[]): ThroughputFigures {
  return {
    messagesPerSecond: median(runs.map(run => run.messagesPerSecond)),
    megabytesPerSecond: median(runs.map(run => run.megabytesPerSecond)),
    cpuMicrosPerMessage: median(runs.map(run => run.cpuMicrosPerMessage)),
  }
}

export interface Spread {
  readonly median: number
  readonly worst: number
}

export function spreadOf(values: readonly number[]): Spread {
  return { median: median(values), worst: Math.max(...values) }
}

export interface Latency {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly samples: number
}

/** Sorts `ms` in place. */
export function latencyOf(ms: Float64Array): Latency {
  ms.sort()
  const at = (share: number) => ms[Math.min(ms.length - 1, Math.floor(share * ms.length))]
  return { p50Ms: at(0.5), p99Ms: at(0.99), samples: ms.length }
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  const middle = Math.floor(sorted.length / 2)
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
}

export const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length
