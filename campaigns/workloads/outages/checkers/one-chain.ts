import type { OutageHistory, OutageRecord, StoredView } from '../history.js'
import { compareStored } from '../ledger.js'
import { at, type OutageFinding } from './checker.js'

/**
 * With logs, the views form one chain: each has one successor, and no write is confirmed in an era or lineage that was
 * replaced.
 */
export function* oneChain(history: OutageHistory): Generator<OutageFinding> {
  const installs = history.all('store').filter(({ as }) => as === 'view')
  const firsts = new Map<string, OutageRecord<'store'>>()
  for (const install of installs) {
    const { lineage, era, id, tag } = install.view
    const place = `view ${id} of era ${era} of ${lineage}`
    const first = firsts.getOrInsertComputed(place, () => install)
    if (first.view.tag !== tag)
      yield {
        process: install.process,
        atMs: install.atMs,
        what: `installed another ${place} than ${first.process} ${at(install)}`,
      }
  }

  // A joiner stores its view only after the transfer, and a client never does.
  const viewOf = ({ process, atMs }: OutageRecord): StoredView | undefined => {
    const own = history.viewAt(process, atMs)
    const isOwn = ({ lineage, id, members }: StoredView): boolean =>
      lineage === own?.lineage &&
      id === own.id &&
      members.every(({ name }) => [...own.voters, ...own.others].includes(name))
    return installs.findLast(install => install.atMs <= atMs && isOwn(install.view))?.view
  }
  const confirmed = [...history.confirmed('write'), ...history.confirmed('send')].flatMap(call => {
    const view = viewOf(call.outcome)
    return view === undefined ? [] : { ...call, view, began: viewOf(call) ?? view }
  })
  for (const { process, call, atMs, view, outcome } of confirmed) {
    const rival = confirmed.find(
      earlier =>
        earlier.outcome.atMs < outcome.atMs &&
        (earlier.view.lineage !== view.lineage ||
          (earlier.outcome.atMs < atMs && compareStored(earlier.began, view) > 0)),
    )
    if (rival !== undefined)
      yield {
        process,
        atMs: outcome.atMs,
        what: `had ${history.nameOf(call)} confirmed ${at(outcome)} in a view that does not follow that of ${history.nameOf(rival.call)}`,
      }
  }
}
