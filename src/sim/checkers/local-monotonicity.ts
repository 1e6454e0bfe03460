import { type Checker, safety } from './checker.js'
import type { Stay } from './life.js'

/** Within a lineage, a process installs views with growing ids, through all its lives. */
export const localMonotonicity: Checker = safety('local-monotonicity', ({ processes }, report) => {
  for (const process of processes) {
    const last = new Map<string, Stay>()
    for (const stay of process.lives.flatMap(life => life.stays)) {
      const before = last.get(stay.lineage)
      if (before === undefined || stay.id > before.id) last.set(stay.lineage, stay)
      else report(process.id, `installed view ${stay.id} after view ${before.id} of the same lineage`)
    }
  }
})
