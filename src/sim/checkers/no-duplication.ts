import { type Checker, safety } from './checker.js'
import type { History } from './history.js'
import { counted, senderOf, shown, type TracedProcess } from './life.js'

/** Data that was sent n times is delivered at most n times, through all lives of its sender and its receiver. */
export const noDuplication: Checker = safety('no-duplication', (history, report) => {
  const { processes } = history
  const sent = new Map(processes.map(each => [each, counted(each.sends, send => send.key)]))
  const told = new Map(processes.map(each => [each, counted(each.tells, tell => `${tell.to}\0${tell.key}`)]))
  for (const { id: process, name, lives } of processes) {
    const reportOwn = (what: string): void => report(process, what)
    const deliveries = lives.flatMap(life => life.deliveries)
    judge(deliveries, history, (sender, key) => sent.get(sender)?.get(key), reportOwn)
    const tells = lives.flatMap(life => life.told)
    judge(tells, history, (sender, key) => told.get(sender)?.get(`${name}\0${key}`), reportOwn)
  }
})

function judge(
  items: readonly { readonly key: string; readonly name: string; readonly incarnation: string }[],
  { bySender }: History,
  sentBy: (sender: TracedProcess, key: string) => number | undefined,
  report: (what: string) => void,
): void {
  const idOf = (item: (typeof items)[number]): string =>
    `${bySender.get(senderOf(item))?.process.id ?? senderOf(item)}\0${item.key}`
  const times = counted(items, idOf)
  const reported = new Set<string>()
  for (const item of items) {
    const id = idOf(item)
    const sender = bySender.get(senderOf(item))?.process
    // The integrity checker reports a message that was never sent; a second delivery of it is reported here.
    const allowed = (sender && sentBy(sender, item.key)) ?? 1
    if (times.get(id)! <= allowed || reported.has(id)) continue
    reported.add(id)
    const sends = allowed === 1 ? 'once' : `${allowed} times`
    report(`delivered ${shown(item.key)} from ${item.name} ${times.get(id)} times; it was sent ${sends}`)
  }
}
