import { messageOf } from '../../src/base/errors.js'
import { interleave, type Remark } from '../../src/sim/account/remark.js'
import type { Violation } from '../../src/sim/checkers/index.js'

/** The account of a run for people: its lines of text, how often each situation occurred, and unexpected errors. */
export class Timeline {
  readonly figures: Record<string, number> = {}
  readonly errors: Omit<Violation, 'checker'>[] = []
  readonly #clock: { readonly nowMs: number }
  readonly #notes: { atMs: number; who: string; text: string | (() => string) }[] = []

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock
  }

  /**
   * Adds a line, and returns its number.
   * @param text  a function is called only if the lines are read
   */
  note(who: string, text: string | (() => string)): number {
    return this.#notes.push({ atMs: this.#clock.nowMs, who, text })
  }

  /** Like `note`, and increments a figure. */
  count(who: string, figure: string, details = ''): number {
    this.figures[figure] = (this.figures[figure] ?? 0) + 1
    return this.note(who, `${figure} ${details}`)
  }

  onFailed(process: string, error: unknown): void {
    this.errors.push({ process, atMs: this.#clock.nowMs, what: `failed: ${messageOf(error)}` })
    this.note(process, String((error as Error).stack ?? error))
  }

  lines(remarks: readonly Remark[]): string[] {
    const notes = this.#notes.map(({ atMs, who, text }) => ({
      atMs,
      text: lineOf(atMs, who, typeof text === 'string' ? text : text()),
    }))
    return interleave(notes, remarks, remark => lineOf(remark.atMs, remark.process, remarkText(remark)))
  }
}

const lineOf = (atMs: number, who: string, text: string): string =>
  `${atMs.toFixed(1).padStart(9)}  ${who.padEnd(5)} ${text}`

function remarkText({ event, fields }: Remark): string {
  if (event === 'packet') return `packet ${fields.packet} -> ${fields.fate}`
  return 'begins' in fields ? `FAULT begins: ${fields.begins}` : `FAULT ends: ${fields.ends}`
}

/** Figures that say how often each of `kinds` is among `seen`. */
export const tally = (prefix: string, kinds: readonly string[], seen: readonly string[]): Record<string, number> =>
  Object.fromEntries(kinds.map(kind => [`${prefix}: ${kind}`, seen.filter(each => each === kind).length]))
