import { isView } from '../../base/delivery.js'
import type { View, ViewEvent } from '../../base/types.js'
import { changeOf, viewEvent } from '../../protocol/view/published.js'
import type { QueuedEvent } from './buffer.js'

/** How many of the latest views stay unchanged while they wait for a first reader. */
const VIEWS_KEPT = 64

/**
 * Bounds the events that nobody reads. Of older views with no message between them, the first and the last one stay, so
 * every message still follows its own view, and each change still describes the difference from the view before.
 */
export function condense(held: readonly QueuedEvent[]): QueuedEvent[] {
  const condensed: QueuedEvent[] = []
  let old = held.filter(isView).length - VIEWS_KEPT
  /** Consecutive old events without a message. The first one is a view. */
  let run: QueuedEvent[] = []
  const endRun = (): void => {
    for (const event of summaryOf(run)) condensed.push(event)
    run = []
  }
  for (const event of held) {
    const isInRun = isView(event) || (run.length > 0 && (event.type === 'excluded' || event.type === 'merged'))
    if (old > 0 && isInRun) run.push(event)
    else {
      if (run.length > 0) endRun()
      condensed.push(event)
    }
    if (isView(event)) old--
  }
  return condensed
}

/**
 * An application acts differently on a merge that it has lost, so a later merge that it has won must not replace it.
 */
const kindOf = (event: QueuedEvent): string => (event.type === 'merged' ? `merged ${event.won}` : event.type)

/** The first view of a run, the last exclusion and merges before its last view, that view, and what follows it. */
function summaryOf(run: readonly QueuedEvent[]): readonly QueuedEvent[] {
  const views = run.filter(isView)
  if (views.length <= 2) return run
  const end = run.findLastIndex(isView)
  const between = run.slice(1, end).filter(event => !isView(event))
  const kept = between.filter(event => event === between.findLast(other => kindOf(other) === kindOf(event)))
  return [run[0], ...kept, spanning(views[0].view, views.slice(1)), ...run.slice(end + 1)]
}

/**
 * The last of several consecutive views, for an application that does not get the others.
 * @param seen  the application's view before them, if it has had one
 */
export function spanning(seen: View | undefined, views: readonly ViewEvent[]): ViewEvent {
  const { view, agreed, gone, hasUnstableTail } = views.at(-1)!
  // The first view of a new incarnation lists all of its members as joined.
  const hasRejoined = views.some(each => each.change.joined.length === each.view.members.length)
  const last = seen === undefined || hasRejoined ? null : { published: seen, isOver: true }
  const departures = views.flatMap(({ change }) => change.departures)
  const reasons = new Map(departures.map(({ member, reason }) => [member.incarnation, reason]))
  const change = changeOf(last, view, false, reasons)
  let { stayed } = change
  for (const each of views) {
    const together = new Set(each.change.stayed.map(({ incarnation }) => incarnation))
    stayed = stayed.filter(({ incarnation }) => together.has(incarnation))
  }
  return viewEvent(view, { ...change, stayed }, agreed, gone, hasUnstableTail)
}
