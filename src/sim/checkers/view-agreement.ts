import { type Checker, safety } from './checker.js'
import { composition, type Life, namesOf, type Stay } from './life.js'

/** Within a lineage, a view id has the same list of members, incarnations and voters at every member. */
export const viewAgreement: Checker = safety('view-agreement', ({ lives }, report) => {
  const first = new Map<string, { readonly stay: Stay; readonly life: Life }>()
  for (const life of lives) {
    for (const stay of life.stays) {
      const known = first.get(stay.view)
      if (known === undefined) first.set(stay.view, { stay, life })
      else if (composition(known.stay) !== composition(stay)) {
        report(
          life,
          `installed view ${stay.id} as ${described(stay, known.stay)}, but ${known.life.process.id} as ${described(known.stay, stay)}`,
        )
      }
    }
  }
})

/** The names of the members if these differ; otherwise incarnations and votes too. */
function described(stay: Stay, other: Stay): string {
  const names = namesOf(stay.members)
  if (names !== namesOf(other.members)) return names
  return stay.members
    .map(({ name, incarnation, voter }) => `${name} (${incarnation}${voter ? ', votes' : ''})`)
    .join(' ')
}
