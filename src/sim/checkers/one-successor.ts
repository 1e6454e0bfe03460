import { type Checker, safety } from './checker.js'
import { composition, type Life, namesOf, type Stay } from './life.js'

/**
 * All members that continue from a view in its lineage install the same next view, whose id is one more. A member that
 * was excluded or changed its lineage may skip views.
 */
export const oneSuccessor: Checker = safety('one-successor', ({ lives }, report) => {
  const successors = new Map<string, { readonly stay: Stay; readonly life: Life }>()
  for (const life of lives) {
    for (const stay of life.stays) {
      const { before } = stay
      if (before === undefined || !stay.isSuccessor) continue
      if (stay.id !== before.id + 1)
        report(life, `continued from view ${before.id} to view ${stay.id}, which is not the next one`)
      const known = successors.get(before.view)
      if (known === undefined) successors.set(before.view, { stay, life })
      else if (known.stay.view !== stay.view || composition(known.stay) !== composition(stay)) {
        report(
          life,
          `continued from view ${before.id} to ${text(stay)}, but ${known.life.process.id} to ${text(known.stay)}`,
        )
      }
    }
  }
})

const text = ({ id, members }: Stay): string => `view ${id} of ${namesOf(members)}`
