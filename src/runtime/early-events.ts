import { type DeliveredEvent, Delivery } from '../delivery.js'
import type { ViewEvent } from '../types.js'

type Held = DeliveredEvent | { readonly type: 'mark' | 'source' }

/**
 * A view comes while `join` waits. Returns the earlier events that still matter to the application. Views without messages do not. Nor do
 * the messages before a gap: a joiner that has lost its group and enters it again lacks those in between.
 */
export function keptBefore<T extends Held>(next: ViewEvent, held: T[], consume: (delivery: Delivery) => void): T[] {
  const isOfLineage = (event: Held) => event.type === 'view' && event.view.lineage === next.view.lineage
  const hasGap = next.change.stayed.length === 0 && held.some(isOfLineage)
  if (!hasGap && held.some(event => event instanceof Delivery)) return held
  for (const event of held) if (event instanceof Delivery) consume(event)
  return held.filter(event => event.type !== 'view' && !(event instanceof Delivery))
}
