import { causalOf, causalPasts, idOf } from './causal-past.js'
import { type Checker, safety } from './checker.js'
import { shown } from './life.js'

/**
 * If a member delivers or sends one causal message before it sends another, every member that shares the view delivers
 * the two in this order.
 */
export const causal: Checker = safety('causal', (history, report) => {
  const pasts = causalPasts(history)
  for (const life of history.lives) {
    for (const stay of life.stays) {
      const past = pasts.get(stay.view)
      const have = new Set<string>()
      for (const item of causalOf(stay)) {
        const id = idOf(item)
        for (const { id: before, key, from, isOwn } of past?.get(id) ?? []) {
          if (have.has(before)) continue
          const how = isOwn ? 'sent that first' : `had delivered that from ${from} before it sent this one`
          const what = `delivered ${shown(item.key)} from ${item.name} without ${shown(key)} before it; ${item.name} ${how}`
          report(life, what)
        }
        have.add(id)
      }
    }
  }
})
