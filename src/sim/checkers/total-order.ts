import { type Checker, type Report, safety } from './checker.js'
import { finalityOf, totalOf } from './finality.js'
import { type Life, type Stay, senderOf, shown, type TracedDelivery } from './life.js'

/**
 * Total order is one sequence for a lineage: an index identifies the same message at every member, each member's
 * indices grow by one, and a joiner begins at the same index as the others in that view. The last messages of a member
 * that crashed or was excluded are not part of the sequence unless they are safe: the other members may reorder them.
 */
export const totalOrder: Checker = safety('total-order', ({ lives, hasChannels }, report) => {
  agree(lives, report)
  const begun = new Map<string, Beginning>()
  const joins: (Beginning & { readonly stay: Stay })[] = []
  for (const life of lives) joins.push(...count(life, begun, hasChannels, report))
  if (hasChannels) return
  for (const { life, stay, index } of joins) {
    const other = begun.get(stay.view)
    if (other === undefined) begun.set(stay.view, { life, index })
    else if (other.index !== index) {
      report(life, `began view ${stay.id} at index ${index}, but ${other.life.process.id} at index ${other.index}`)
    }
  }
})

/** The first index of a life in a view. */
interface Beginning {
  readonly life: Life
  readonly index: number
}

/** The message at one index of a lineage. */
interface Place {
  readonly item: TracedDelivery
  readonly life: Life
  /** The view in which a member delivered it as safe. */
  safeIn: string | undefined
}

function agree(lives: readonly Life[], report: Report): void {
  const places = new Map<string, Place>()
  const isFinal = finalityOf({ lives })
  const placeOf = (stay: Stay, item: TracedDelivery): string => `${stay.era} ${item.index}`
  for (const life of lives) {
    for (const stay of life.stays) {
      for (const item of totalOf(stay)) {
        if (!isFinal(item, stay, life)) continue
        const place = places.get(placeOf(stay, item))
        const safeIn = item.safe === true ? stay.view : undefined
        if (place === undefined) places.set(placeOf(stay, item), { item, life, safeIn })
        else {
          place.safeIn ??= safeIn
          compare(life, item, place, report)
        }
      }
    }
  }
  for (const life of lives) {
    for (const stay of life.stays) {
      const items = totalOf(stay)
      // A final message fixes every index before it.
      const lastFinal = items.findLastIndex(item => isFinal(item, stay, life))
      for (const [i, item] of items.entries()) {
        const place = places.get(placeOf(stay, item))
        if (place === undefined || isFinal(item, stay, life)) continue
        if (i < lastFinal || place.safeIn === stay.view) compare(life, item, place, report)
      }
    }
  }
}

function compare(life: Life, item: TracedDelivery, place: Place, report: Report): void {
  if (item.key === place.item.key && senderOf(item) === senderOf(place.item)) return
  report(
    life,
    `delivered ${text(item)} at index ${item.index}, but ${place.life.process.id} delivered ${text(place.item)} there`,
  )
}

const text = ({ key, name, safe }: TracedDelivery): string =>
  `${shown(key)} from ${name}${safe === true ? ', safe,' : ''}`

/**
 * Checks the indices of one life. Known first indices of views go to `begun`; first indices of a joiner are returned.
 */
function count(
  life: Life,
  begun: Map<string, Beginning>,
  hasGaps: boolean,
  report: Report,
): (Beginning & { stay: Stay })[] {
  const joins: (Beginning & { stay: Stay })[] = []
  let next: number | undefined
  for (const stay of life.stays) {
    // The founder of a lineage begins at index 1.
    if (!stay.isSuccessor) next = stay.id === 1 ? 1 : undefined
    if (next !== undefined && !begun.has(stay.view)) begun.set(stay.view, { life, index: next })
    for (const item of stay.deliveries) {
      const { index, order, key, name } = item
      if (order !== 'total') {
        if (index !== undefined)
          report(life, `delivered ${shown(key)} from ${name} in ${order} order with index ${index}`)
        continue
      }
      if (index === undefined) {
        report(life, `delivered ${shown(key)} from ${name} in total order without an index`)
        continue
      }
      if (next === undefined) joins.push({ life, stay, index })
      else if (hasGaps ? index < next : index !== next)
        report(life, `delivered ${shown(key)} from ${name} at index ${index} instead of ${next}`)
      next = index + 1
    }
  }
  return joins
}
