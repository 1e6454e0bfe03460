import { at, type Finding } from '../../../../src/sim/cluster/checker.js'
import { rejects } from '../fault.js'
import type { DrillHistory, TracedEvent } from '../history.js'

export const LINEAGE_EXCEPTIONS = ['lineage under reject', 'lineage after starting apart'] as const

/** How long the members of a lineage that has ended may still deliver its last events. */
const HANDOVER_MS = 1_000

/** No lineage begins beside one that goes on. Where the LAN program is excused, `recovery` demands the merge. */
export function* oneLineage(history: DrillHistory): Generator<Finding<(typeof LINEAGE_EXCEPTIONS)[number]>> {
  const views = history.events('view')
  const activeMs = lastActivity(history)
  const founding = views.filter(view => view === views.find(({ lineage }) => lineage === view.lineage))
  for (const [i, view] of founding.entries()) {
    const before = views.findLast(({ process, atMs }) => process === view.process && atMs < view.atMs)
    const rivals = before === undefined ? founding.slice(0, i) : [before]
    const rival = rivals.find(({ lineage }) => activeMs.get(lineage)! > view.atMs + HANDOVER_MS)
    if (rival === undefined) continue
    const what = `began the lineage ${view.lineage.slice(0, 8)} ${at(view)}, while ${rival.lineage.slice(0, 8)} went on`
    yield excuseOf(history, view, before === undefined) ?? { process: view.process, what }
  }
}

export function excuseOf(history: DrillHistory, { atMs }: TracedEvent<'view'>, isFirstView: boolean) {
  if (history.layout.program !== 'lan') return undefined
  const latest = history.all('fault').findLast(fault => fault.atMs <= atMs)
  const episodeMs = history.all('healed').findLast(healed => healed.atMs <= (latest?.atMs ?? 0))?.atMs
  const faults = history.faultsDuring(episodeMs ?? 0, atMs)
  if (faults.some(rejects)) return 'lineage under reject'
  const isApart = episodeMs === undefined || faults.some(({ kind }) => kind !== 'kill' && kind !== 'rolling-restart')
  return isFirstView && isApart ? 'lineage after starting apart' : undefined
}

/** For each lineage, the last time at which it installed a view or began work that it completed. */
function lastActivity({ entries }: DrillHistory): Map<string, number> {
  const lineages = new Map<string, string>()
  const activeMs = new Map<string, number>()
  for (const entry of entries) {
    if (entry.type === 'trace' && 'event' in entry.line && entry.line.event === 'view') {
      lineages.set(entry.process, entry.line.lineage)
      activeMs.set(entry.line.lineage, entry.atMs)
    }
    const lineage = lineages.get(entry.process)
    if (entry.type === 'done' && lineage !== undefined)
      activeMs.set(lineage, Math.max(activeMs.get(lineage)!, entry.sinceMs))
  }
  return activeMs
}
