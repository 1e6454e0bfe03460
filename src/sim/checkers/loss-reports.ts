import { type Checker, safety } from './checker.js'
import { senderOf, sentOnce, shown } from './life.js'

/**
 * If an excluded member reports that a message of its own is lost (ERR_TUTTI_EXCLUDED), no member that continued from
 * the view has delivered that message.
 */
export const lossReports: Checker = safety('loss-reports', ({ lives, bySender }, report) => {
  const lost = new Set<string>()
  for (const { process } of lives) {
    const once = sentOnce(process)
    for (const { key, isLost } of process.sends) if (isLost && once.has(key)) lost.add(`${process.id}\0${key}`)
  }
  if (lost.size === 0) return
  for (const life of lives) {
    for (const item of life.deliveries) {
      if (item.stay?.end === 'survived' && lost.has(`${bySender.get(senderOf(item))?.process.id}\0${item.key}`))
        report(life, `delivered ${shown(item.key)} from ${item.name}, which reported it as lost`)
    }
  }
})
