import { type Checker, safety } from './checker.js'
import { type Life, type Stay, senderOf, sentOnce, shown, type TracedDelivery } from './life.js'

/**
 * Every receiver delivers a message in the view in which its sender packed it. The view includes the sender, and it is
 * the one that the event `sent` names.
 */
export const sendingViewDelivery: Checker = safety('sending-view-delivery', ({ lives, bySender }, report) => {
  const once = new Map<Life, Set<string>>()
  for (const life of lives) once.set(life, sentOnce(life.process))
  /** By sender and message: the view in which it was packed, or else that of its first delivery. */
  const viewOf = new Map<string, Stay>()
  for (const [self, { sends }] of bySender) {
    for (const { key, packedIn } of sends) if (packedIn !== undefined) viewOf.set(`${self}\0${key}`, packedIn)
  }
  for (const life of lives) {
    // Without views the trace has nothing to compare.
    if (life.process.lives.every(({ stays }) => stays.length === 0)) continue
    for (const delivery of life.deliveries) {
      const { stay, key, name } = delivery
      const fault = misplaced(delivery)
      if (fault !== undefined) report(life, `delivered ${shown(key)} from ${name} ${fault}`)
      const sender = bySender.get(senderOf(delivery))
      // Data that was sent twice may have been packed in two views.
      if (stay === undefined || sender === undefined || !once.get(sender)!.has(key)) continue
      const id = `${senderOf(delivery)}\0${key}`
      const elsewhere = viewOf.get(id)
      if (elsewhere === undefined) viewOf.set(id, stay)
      else if (elsewhere.view !== stay.view) {
        report(life, `delivered ${shown(key)} from ${name} in ${text(stay)}, but it belongs to ${text(elsewhere)}`)
      }
    }
    for (const { key, packedIn, sentView, refused } of life.sends) {
      if (refused || sentView === undefined || packedIn === undefined || packedIn.id === sentView) continue
      if (!once.get(life)!.has(key)) continue
      report(life, `got view ${sentView} as the view of ${shown(key)}, but it was delivered in ${text(packedIn)}`)
    }
  }
})

/** Why a delivery contradicts the receiver's own view; undefined if it does not. */
function misplaced({ stay, view, incarnation }: TracedDelivery): string | undefined {
  if (stay === undefined) return `in view ${view} before it installed a view`
  if (stay.id !== view) return `as a message of view ${view}, but in view ${stay.id}`
  return stay.incarnations.has(incarnation) ? undefined : `in view ${view}, which does not include its sender`
}

const text = ({ lineage, id }: Stay): string => `view ${id} of ${lineage.slice(-6)}`
