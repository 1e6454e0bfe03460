import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import { rejects } from '../fault.js'
import type { DrillHistory, TracedEvent } from '../history.js'

export const LINEAGE_EXCEPTIONS = ['lineage under reject', 'lineage after starting apart'] as const

/** How long the members of a lineage that has ended may still deliver its last events. */
const HANDOVER_MS = 1_000
/** A warning about an event is at most this far from it. */
const WARNING_MS = 1_000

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
    const what = `began the lineage ${view.lineage.slice(-6)} ${at(view)}, while ${rival.lineage.slice(-6)} went on`
    yield excuseOf(history, view, before === undefined) ?? { process: view.process, what }
  }
}

export function excuseOf(history: DrillHistory, { atMs }: TracedEvent<'view'>, isFirstView: boolean) {
  if (history.layout.program !== 'lan') return undefined
  const latest = history.all('fault').findLast(fault => fault.atMs <= atMs)
  const episodeMs = history.all('healed').findLast(healed => healed.atMs <= (latest?.atMs ?? 0))?.atMs
  const faults = history.faultsDuring(episodeMs ?? 0, atMs)
  if (faults.some(rejects) && !isLossSilent(history, atMs)) return 'lineage under reject'
  const isApart = episodeMs === undefined || faults.some(({ kind }) => kind !== 'kill' && kind !== 'rolling-restart')
  return isFirstView && isApart ? 'lineage after starting apart' : undefined
}

/** Whether the process has warned of that event. A warning after its next merge belongs to that merge. */
export function hasWarned(history: DrillHistory, { process, atMs }: TracedEvent<'view' | 'merged'>): boolean {
  const untilMs = history.events('merged', process).find(merge => merge.atMs > atMs)?.atMs ?? Number.POSITIVE_INFINITY
  const warnings = history.all('note').filter(note => note.atMs < untilMs && note.text.includes('TUTTI_POSSIBLE_LOSS'))
  return warnings.some(warning => warning.process === process && Math.abs(warning.atMs - atMs) < WARNING_MS)
}

/** Whether a member from before the split at `splitMs` has given way afterwards without a warning. */
function isLossSilent(history: DrillHistory, splitMs: number): boolean {
  const members = new Set(history.events('view').flatMap(({ process, atMs }) => (atMs < splitMs ? process : [])))
  return [...members].some(process => {
    const ends = [
      ...history.events('excluded', process),
      ...history.events('merged', process).filter(({ won }) => !won),
    ]
    const [first] = ends.filter(({ atMs }) => atMs > splitMs).sort((a, b) => a.atMs - b.atMs)
    const sinceMs = Math.max(0, ...ends.map(({ atMs }) => atMs).filter(atMs => atMs <= splitMs))
    const hadSafe = history
      .events('message', process)
      .some(({ safe, atMs }) => safe && atMs > sinceMs && atMs < first?.atMs)
    return first?.event === 'merged' && hadSafe && !hasWarned(history, first)
  })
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
