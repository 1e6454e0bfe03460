import type { TraceMember } from '../trace.js'
import { type Checker, safety } from './checker.js'
import { namesOf } from './life.js'

/**
 * `joined` and `left` are the difference from the last view that the application has got. In the first view of an
 * incarnation, all members have joined.
 */
export const viewChanges: Checker = safety('view-changes', ({ processes }, report) => {
  for (const { lives } of processes) {
    // A Byzantine member keeps its incarnation after an exclusion.
    const seen = new Map<string, readonly TraceMember[]>()
    for (const life of lives) {
      for (const { id, members, change } of life.stays) {
        const before = seen.get(life.incarnation) ?? []
        seen.set(life.incarnation, members)
        if (change === undefined) continue
        const expected = { joined: without(members, before), left: without(before, members) }
        for (const list of ['joined', 'left'] as const) {
          const [actual, right] = [change[list].join(' ') || 'nobody', namesOf(expected[list])]
          if (actual !== right) report(life, `has ${actual} in \`${list}\` of view ${id}, instead of ${right}`)
        }
      }
    }
  }
})

function without(members: readonly TraceMember[], others: readonly TraceMember[]): TraceMember[] {
  const incarnations = new Set(others.map(({ incarnation }) => incarnation))
  return members.filter(({ incarnation }) => !incarnations.has(incarnation))
}
