import { type Checker, safety } from './checker.js'
import type { History } from './history.js'
import {
  isUndivided,
  type Life,
  type SentMessage,
  type Stay,
  senderOf,
  shown,
  type Tell,
  type Told,
  type TracedDelivery,
} from './life.js'

/**
 * In each order class, a member delivers the messages of a sender in the order in which they were sent, without gaps
 * from the first view that the two share. The same holds for messages that one member tells another. Messages of two
 * classes have no promised order.
 */
export const fifo: Checker = safety('fifo', (history, report) => {
  for (const life of history.lives) {
    const reportOwn = (what: string): void => report(life, what)
    for (const { sender, first, items } of pieces(life.deliveries, history)) judge(sender, first, items, reportOwn)
    for (const { sender, items } of pieces(life.told, history)) {
      const isWhole = isUndivided(life, history.livesOf) && isUndivided(sender, history.livesOf)
      const tells = sender.process.tells.filter(({ to, isUnsent }) => to === life.process.name && !isUnsent)
      follow(placesOf(items, tells, isWhole), tells, 0, isWhole, sender, reportOwn)
    }
  }
})

interface Piece<T> {
  readonly sender: Life
  /** The first view of the run. */
  readonly first: Stay | undefined
  readonly items: T[]
}

/** The messages of one sender in each run of views that it shares with the receiver. */
function pieces<T extends TracedDelivery | Told>(items: readonly T[], { bySender }: History): Piece<T>[] {
  const all: Piece<T>[] = []
  const open = new Map<Life, Piece<T>>()
  for (const item of items) {
    const sender = bySender.get(senderOf(item))
    // The integrity checker reports a sender that is not in the trace.
    if (sender === undefined) continue
    const first = runOf(item.stay, sender)
    const piece = open.get(sender)
    if (piece !== undefined && piece.first === first) piece.items.push(item)
    else {
      const next = { sender, first, items: [item] }
      open.set(sender, next)
      all.push(next)
    }
  }
  return all
}

function judge(
  sender: Life,
  first: Stay | undefined,
  items: readonly TracedDelivery[],
  report: (what: string) => void,
) {
  for (const order of new Set(items.map(item => item.order))) {
    const sends = sender.sends.filter(send => send.order === order)
    const places = new Map(sends.map((send, i) => [send, i]))
    const { from, certain } = beginningOf(first, sender, sends)
    // The integrity checker reports a message that was never sent.
    const delivered = items.filter(item => item.order === order).flatMap(({ send }) => places.get(send!) ?? [])
    follow(delivered, sends, from, certain, sender, report)
  }
}

/**
 * Finds the places of the messages among the sends: a consecutive run if there is one, and otherwise the next equal
 * send for each.
 */
function placesOf(items: readonly Told[], tells: readonly Tell[], isWhole: boolean): number[] {
  const latest = isWhole ? 0 : tells.length - items.length
  for (let start = 0; start <= latest; start++) {
    if (items.every(({ key }, i) => key === tells[start + i]?.key)) return items.map((_, i) => start + i)
  }
  let next = 0
  return items.flatMap(({ key }) => {
    const place = tells.findIndex((tell, i) => i >= next && tell.key === key)
    if (place !== -1) next = place + 1
    const known = place === -1 ? tells.findLastIndex(tell => tell.key === key) : place
    return known === -1 ? [] : [known]
  })
}

/**
 * @param delivered  places of the delivered messages in `sends`
 * @param from  place of the first message that this member should deliver
 * @param isCertain  whether `from` is known; else the first delivered message decides
 */
function follow(
  delivered: readonly number[],
  sends: readonly { readonly key: string; readonly refused: boolean }[],
  from: number,
  isCertain: boolean,
  sender: Life,
  report: (what: string) => void,
): void {
  const { name } = sender.process
  let next = from
  let hasBegun = isCertain
  for (const place of delivered) {
    const text = `delivered ${shown(sends[place].key)} from ${name}`
    if (place < from) report(`${text}, which was sent before the two members shared a view`)
    else if (place < next) report(`${text} again, or after a later message`)
    else {
      const missing = hasBegun ? sends.slice(next, place).filter(send => !send.refused) : []
      const others = missing.length > 1 ? ` and ${missing.length - 1} others` : ''
      if (missing.length > 0) report(`${text} without ${shown(missing[0].key)}${others} before it`)
      hasBegun = true
      next = place + 1
    }
  }
}

/**
 * Returns the first view of the run that a receiver's stay belongs to. A run is a series of successive views of one
 * lineage that all include the sender. Within a run the receiver delivers the sender's messages without gaps.
 */
function runOf(stay: Stay | undefined, sender: Life): Stay | undefined {
  let first = stay
  while (first?.isSuccessor && first.before?.incarnations.has(sender.incarnation)) first = first.before
  return first
}

/**
 * Finds the first message that a receiver should deliver in a run: the first one packed in the run's first view or
 * later.
 * @param sends  the sender's messages in one order class
 * @returns its place in `sends`, and whether the trace makes it certain
 */
function beginningOf(
  first: Stay | undefined,
  sender: Life,
  sends: readonly SentMessage[],
): { from: number; certain: boolean } {
  if (!first?.incarnations.has(sender.incarnation)) return { from: 0, certain: false }
  const there = sender.stays.find(({ view }) => view === first.view)
  let from = 0
  let certain = true
  for (const [i, { packedIn, refused }] of sends.entries()) {
    if (packedIn === undefined || (there === undefined && packedIn.lineage !== first.lineage)) {
      if (!refused) certain = false
      continue
    }
    const isEarlier = there === undefined ? packedIn.id < first.id : packedIn.ordinal < there.ordinal
    if (!isEarlier) return { from, certain }
    from = i + 1
    certain = true
  }
  return { from, certain: false }
}
