import type { DepartureReason } from 'tutti'
import { causeText } from '../../base/view-cause.js'

/** The event `view` of a pipe. */
export interface ViewLine {
  readonly id: number
  readonly members: readonly { readonly name: string; readonly voter: boolean }[]
  readonly transfer: readonly string[]
  readonly departures?: readonly { readonly name: string; readonly reason: DepartureReason }[]
}

/** Returns the cause of `views[index]`, or undefined if the member joined with that view and so cannot know. */
export function causeAt(views: readonly ViewLine[], index: number): string | undefined {
  const { id, members, transfer, departures = [] } = views[index]
  if (transfer.length === 0 && id > 1) return undefined
  const hadNoVote = (name: string) => views[index - 1]?.members.some(old => old.name === name && !old.voter)
  const changes = members.flatMap(({ name, voter }) => {
    const change = !transfer.includes(name) ? 'joined' : voter && hadNoVote(name) ? 'promoted' : undefined
    return change === undefined ? [] : ({ name, change } as const)
  })
  const left = departures.map(({ name, reason }) => ({ name, change: reason }))
  return causeText({ start: id === 1 ? 'founded' : null, members: [...left, ...changes], omitted: 0 })
}
