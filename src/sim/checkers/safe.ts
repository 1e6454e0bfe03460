import { type CausalPasts, causalPasts, idOf } from './causal-past.js'
import { type Checker, type Report, safety } from './checker.js'
import { finalityOf, type IsFinal } from './finality.js'
import type { History } from './history.js'
import { type Life, type Stay, senderOf, sentOnce, shown, type TracedDelivery, type TracedProcess } from './life.js'

/**
 * Uniform agreement. If any member delivers a message as safe, even just before it crashes or is excluded, or if `sent`
 * confirms the message as safe to its sender, every member that continues from the view delivers it in that view. The
 * same holds for the messages that it depends on: every earlier index in total order, and the causal past in causal
 * order. Exactly the messages that were sent as safe are delivered as safe.
 */
export const safe: Checker = safety('safe', (history, report) => {
  mark(history, report)
  const debts = new Debts(history)
  for (const life of history.lives) {
    for (const stay of life.stays) {
      const owed = stay.end === 'survived' ? debts.in(stay.view) : undefined
      if (owed === undefined) continue
      const delivered = new Set(stay.deliveries.map(idOf))
      for (const [id, { what, why }] of owed) {
        if (!delivered.has(id)) report(life, `continued from view ${stay.id} without ${what}, ${why}`)
      }
    }
  }
})

interface Debt {
  /** The message. */
  readonly what: string
  readonly why: string
}

/** By view, the messages that every member that continues from it must have delivered in it. */
class Debts {
  readonly #byView = new Map<string, Map<string, Debt>>()
  readonly #pasts: CausalPasts
  readonly #isFinal: IsFinal

  constructor(history: History) {
    this.#pasts = causalPasts(history)
    this.#isFinal = finalityOf(history)
    for (const life of history.lives) {
      for (const stay of life.stays) this.#deliveries(life, stay)
      this.#sends(life)
    }
  }

  in(view: string): ReadonlyMap<string, Debt> | undefined {
    return this.#byView.get(view)
  }

  #deliveries(life: Life, stay: Stay): void {
    const finals = stay.deliveries.filter(item => item.safe !== false && this.#isFinal(item, stay, life))
    for (const item of finals) {
      const what = `${shown(item.key)} from ${item.name}`
      this.#add(stay, idOf(item), what, `which ${life.process.id} delivered as safe`)
      if (item.order === 'causal') this.#causalPast(stay, item, `on which ${what} depends, safe at ${life.process.id}`)
    }
    const last = finals.findLast(({ order }) => order === 'total')
    if (last === undefined) return
    for (const item of stay.deliveries) {
      if (item === last) break
      if (item.order !== 'total') continue
      const why = `whose index precedes ${shown(last.key)} from ${last.name}, safe at ${life.process.id}`
      this.#add(stay, idOf(item), `${shown(item.key)} from ${item.name}`, why)
    }
  }

  #causalPast(stay: Stay, item: TracedDelivery, why: string): void {
    const past = this.#pasts.get(stay.view)
    const left = [idOf(item)]
    for (let id = left.pop(); id !== undefined; id = left.pop()) {
      for (const before of past?.get(id) ?? []) {
        const isNew = this.#add(stay, before.id, `${shown(before.key)} from ${before.from}`, why)
        if (isNew) left.push(before.id)
      }
    }
  }

  #sends(life: Life): void {
    const once = sentOnce(life.process)
    for (const { key, order, safe, sentView, packedIn, refused } of life.sends) {
      if (!safe || sentView === undefined || packedIn === undefined || refused || !once.has(key)) continue
      // All members may drop this message, because it can depend on a causal message that only its sender has.
      if (order === 'causal' && packedIn.end === 'broken') continue
      // Without `servers`, survivors confirm as if the quorum had died, and warn when they find out.
      if (packedIn.isMisled && life.process.servers === undefined) continue
      const { name } = life.process
      const id = idOf({ key, name, incarnation: life.incarnation })
      this.#add(packedIn, id, `${shown(key)} from ${name}`, `which was confirmed as safe to ${life.process.id}`)
    }
  }

  #add({ view }: Stay, id: string, what: string, why: string): boolean {
    const owed = this.#byView.getOrInsertComputed(view, () => new Map<string, Debt>())
    if (owed.has(id)) return false
    owed.set(id, { what, why })
    return true
  }
}

/** Reports deliveries whose safety differs from the send, and confirmations that were followed by an error. */
function mark({ lives, processes, bySender }: History, report: Report): void {
  const asked = new Map<TracedProcess, Map<string, boolean>>()
  for (const process of processes) {
    const once = sentOnce(process)
    asked.set(process, new Map(process.sends.filter(({ key }) => once.has(key)).map(send => [send.key, send.safe])))
  }
  for (const life of lives) {
    for (const item of life.deliveries) {
      const sender = bySender.get(senderOf(item))
      const wanted = sender && asked.get(sender.process)!.get(item.key)
      if (wanted === undefined || wanted === (item.safe !== false)) continue
      const how = wanted ? 'as not safe, but it was sent as safe' : 'as safe, but it was not sent as safe'
      report(life, `delivered ${shown(item.key)} from ${item.name} ${how}`)
    }
    for (const { key, safe, sentView, refused } of life.sends) {
      if (safe && sentView !== undefined && refused)
        report(life, `got an error for ${shown(key)} after the confirmation that it is safe`)
    }
  }
}
