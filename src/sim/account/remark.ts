import { type TraceLine, traceText } from '../trace.js'

/** A line that the simulator adds to a trace for its reader. No checker reads it, and the hash leaves it out. */
export interface Remark {
  readonly atMs: number
  readonly process: string
  readonly event: 'fault' | 'packet'
  readonly fields: Readonly<Record<string, string>>
}

export interface TimedLine {
  readonly atMs: number
  readonly text: string
}

/** As precise as the times of a trace. */
export const rounded = (ms: number): number => Math.round(ms * 1_000) / 1_000

/**
 * Puts remarks between the lines of a run. At equal times, a fault precedes the lines that it causes, and a packet
 * follows those of the turn that sent it.
 */
export function interleave(
  lines: readonly TimedLine[],
  remarks: readonly Remark[],
  textOf: (remark: Remark) => string,
): string[] {
  const linesOf = (kind: Remark['event']): TimedLine[] =>
    remarks.filter(({ event }) => event === kind).map(remark => ({ atMs: remark.atMs, text: textOf(remark) }))
  return [...linesOf('fault'), ...lines, ...linesOf('packet')]
    .sort((a, b) => rounded(a.atMs) - rounded(b.atMs))
    .map(({ text }) => text)
}

/** The lines of a trace file. `parseTrace` skips the remarks. */
export const traceLinesOf = (trace: readonly TraceLine[], remarks: readonly Remark[]): string[] =>
  interleave(
    trace.map(line => ({ atMs: line.t!, text: traceText(line) })),
    remarks,
    ({ process, atMs, event, fields }) => JSON.stringify({ process, t: rounded(atMs), event, ...fields }),
  )
