import { type Checker, safety } from './checker.js'
import { finalityOf, totalOf } from './finality.js'
import type { Life } from './life.js'

/**
 * The final indices of a lineage are 1, 2, 3, ... without a gap or a repetition from view to view, even if the members
 * that ordered or delivered the messages crash.
 */
export const indexWithoutGaps: Checker = safety('index-without-gaps', ({ lives, hasChannels }, report) => {
  for (const views of lineages(lives)) {
    let last = 0
    // Undefined if no trace connects the last view to this one: indices between them may be missing from the traces.
    let next: number | undefined
    for (const [i, { id, by, isWhole }] of views.entries()) {
      if (hasChannels) next = undefined
      else if (i === 0 && id === 1) next = 1
      else if (views[i - 1]?.id !== id - 1) next = undefined
      for (const index of [...by.keys()].sort((a, b) => a - b)) {
        const what = fault(index, last, next)
        if (what !== undefined) report(by.get(index)!, `delivered index ${index} in view ${id} ${what}`)
        last = Math.max(last, index)
        if (!hasChannels) next = last + 1
      }
      if (!isWhole) next = undefined
    }
  }
})

function fault(index: number, last: number, next: number | undefined): string | undefined {
  if (index <= last) return `after index ${last} in an earlier view`
  return next === undefined || index === next ? undefined : `instead of ${next}`
}

/** The indices of one view. */
interface Span {
  readonly id: number
  /** By index, a life that delivered it. */
  readonly by: Map<number, Life>
  /** A member continued from this view, and so its trace has every index of it. */
  isWhole: boolean
}

/** The views of each lineage, in order. */
function lineages(lives: readonly Life[]): Span[][] {
  const lineages = new Map<string, Map<number, Span>>()
  const isFinal = finalityOf({ lives })
  for (const life of lives) {
    for (const stay of life.stays) {
      const views = lineages.getOrInsertComputed(stay.era, () => new Map<number, Span>())
      const span = views.getOrInsertComputed(stay.id, () => ({
        id: stay.id,
        by: new Map<number, Life>(),
        isWhole: false,
      }))
      span.isWhole ||= stay.end === 'survived'
      const items = totalOf(stay)
      // A final message makes every earlier index final.
      const upTo = Math.max(0, ...items.filter(item => isFinal(item, stay, life)).map(({ index }) => index!))
      for (const { index } of items) if (index! <= upTo) span.by.set(index!, life)
    }
  }
  return [...lineages.values()].map(views => [...views.values()].sort((a, b) => a.id - b.id))
}
