import type { Order } from '../../base/types.js'
import { type Checker, safety } from './checker.js'
import { type Life, senderOf, shown, type Told, type TracedDelivery } from './life.js'

/** Every delivered message was sent by the named sender, in the same order class, and to this member if it was told. */
export const integrity: Checker = safety('integrity', ({ processes, lives, bySender }, report) => {
  const sent = new Map<Life, Set<string>>()
  const told = new Map<Life, Set<string>>()
  for (const process of processes) {
    const tells = new Set(process.tells.map(tell => addressed(tell.to, tell.key)))
    for (const life of process.lives) {
      sent.set(life, new Set(process.sends.filter(send => send.line < life.endLine).map(classified)))
      told.set(life, tells)
    }
  }
  const judge = (life: Life, verb: string, item: TracedDelivery | Told, known: Map<Life, Set<string>>, key: string) => {
    const sender = bySender.get(senderOf(item))
    if (sender !== undefined && known.get(sender)?.has(key)) return
    const from =
      sender === undefined ? `${senderOf(item)}, which is not in the trace` : `${item.name}, which did not send it`
    report(life, `${verb} ${shown(item.key)} from ${from}`)
  }
  for (const life of lives) {
    for (const item of life.deliveries) judge(life, 'delivered', item, sent, classified(item))
    for (const item of life.told) judge(life, 'was told', item, told, addressed(life.process.name, item.key))
  }
})

const classified = ({ order, key }: { readonly order: Order; readonly key: string }): string => `${order} ${key}`
const addressed = (to: string, key: string): string => `${to}\0${key}`
