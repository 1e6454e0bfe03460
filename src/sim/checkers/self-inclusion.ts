import { type Checker, safety } from './checker.js'
import { namesOf } from './life.js'

/** Every view that a member installs includes its current incarnation. */
export const selfInclusion: Checker = safety('self-inclusion', ({ lives }, report) => {
  for (const { process, incarnation, stays } of lives) {
    if (!process.isNamed) continue
    for (const { id, members } of stays) {
      if (members.some(member => member.incarnation === incarnation && member.name === process.name)) continue
      const isOther = members.some(member => member.name === process.name)
      const others = isOther ? `another incarnation of ${process.name}` : namesOf(members)
      report(process.id, `installed view ${id} of ${others}, which does not include it`)
    }
  }
})
