import { createHash } from 'node:crypto'
import type { ObjectSummary, SummaryResult } from './graph-summary.js'

/** A longer description of an object is replaced by its hash. */
const TEXT_LENGTH_MAX = 256

/** Gives the digests of release 0.4, for views with members of it. It is several times slower than `HashSummary`. */
export class TextSummary implements ObjectSummary {
  result: string

  constructor(tag: string) {
    this.result = tag
  }

  addPrimitive(value: unknown): void {
    this.addObject(`${typeof value} ${String(value)}`)
  }

  addObject(text: SummaryResult): void {
    this.result += `${String(text).length}:${text}`
    if (this.result.length > TEXT_LENGTH_MAX) this.result = createHash('sha256').update(this.result).digest('base64')
  }
}
