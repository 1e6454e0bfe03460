import { INSPECT, type Inspect, print } from '../../base/inspect.js'
import type { DepartureReason, Member, View, ViewChange, ViewEvent } from '../../base/types.js'
import type { AgreedView } from '../../wire/view-codec.js'

/** A view as the application receives it. */
export function publish({ lineage, id, members, primary, confirm }: AgreedView): View {
  // Frozen, because the engine finds members by their position in it.
  const view: View = {
    lineage,
    id,
    members: Object.freeze(publishedMembers(members)),
    primary,
    ...(confirm && { confirm }),
  }
  return Object.freeze(Object.defineProperty(view, INSPECT, { value: inspectView }))
}

export const publishedMembers = (members: readonly Member[]): Member[] =>
  members.map(({ name, incarnation, endpoint, voter, meta }) =>
    Object.freeze({ name, incarnation, endpoint: Object.freeze({ ...endpoint }), voter, ...(meta && { meta }) }),
  )

function inspectView(this: View, depth: number, options: object, inspect: Inspect): string {
  const { lineage, id, members, primary } = this
  return print('View', { lineage, id, members: members.map(({ name }) => name), primary }, depth, options, inspect)
}

function byIncarnation(members: readonly Member[]): Map<string, Member> {
  const found = new Map<string, Member>()
  for (const member of members) found.set(member.incarnation, member)
  return found
}

/**
 * The changes in `view` for a member whose last view was `last`.
 * @param isFirst  this process had no view before
 * @param reasons  by incarnation: why members have left, as far as this member knows
 * @param entersWithOthers  the decision on the last view takes this member and others into the new one
 */
export function changeOf(
  last: { readonly published: View; readonly isOver: boolean } | null,
  view: View,
  isFirst: boolean,
  reasons: ReadonlyMap<string, DepartureReason>,
  entersWithOthers = false,
): ViewChange {
  const old = last?.published.members ?? []
  const { members } = view
  const [before, now] = [byIncarnation(old), byIncarnation(members)]
  // After the end of a lineage each member joins another one by itself, and does not know which others were there until
  // the end.
  const isShared = last?.isOver === true && (entersWithOthers || last.published.lineage === view.lineage)
  const left = old.filter(({ incarnation }) => !now.has(incarnation))
  return {
    joined: members.filter(({ incarnation }) => !before.has(incarnation)),
    left,
    departures: left.map(member => ({ member, reason: reasons.get(member.incarnation) ?? 'unknown' })),
    stayed: isShared ? members.filter(({ incarnation }) => before.has(incarnation)) : [],
    promoted: members.filter(({ voter, incarnation }) => voter && before.get(incarnation)?.voter === false),
    isFounder: isFirst && view.id === 1,
  }
}

/** The event for a view. Applications that print or compare it do not see its internal fields. */
export function viewEvent(
  view: View,
  change: ViewChange,
  agreed: AgreedView,
  gone: readonly string[],
  hasUnstableTail = false,
  index?: number,
): ViewEvent {
  const event: ViewEvent = { type: 'view', view, change, agreed, gone, hasUnstableTail, index }
  const hidden = { enumerable: false }
  return Object.defineProperties(event, { agreed: hidden, gone: hidden, hasUnstableTail: hidden, index: hidden })
}
