import type { Entry } from './messages.js'

/** The memory that an entry takes besides its data. */
export const ENTRY_BYTES = 128

export const bytesOf = ({ start, end }: Entry): number => ENTRY_BYTES + end - start

export const memoryOf = (entries: readonly Entry[]): number => entries.reduce((sum, entry) => sum + bytesOf(entry), 0)

/** Returns where the entries after that index begin, in a list that ascends from `at` on. */
export function firstAfter(entries: readonly (Entry | undefined)[], index: number, at = 0): number {
  for (let to = entries.length; at < to;) {
    const middle = (at + to) >>> 1
    if (entries[middle]!.index <= index) at = middle + 1
    else to = middle
  }
  return at
}
