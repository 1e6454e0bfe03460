// Rule R28 is defined in docs/internals/recovery.md.

import type { PersistentState } from '../../log/persistent-state.js'
import type { Peer } from '../../wire/view-codec.js'

/**
 * The messages that this member may have delivered before, and which therefore have `replay`. They are a prefix of the
 * group's history.
 *
 * The member's own log does not tell how far an earlier process got. Delivery waits for no disk, and the log may be an
 * old copy. But the group's history does tell: no process has delivered a message after its last view (R28).
 */
export class KnownMessages {
  /** Index of the last such message. */
  #upTo: number
  /** The group does not have this member's messages above this index, and has given their indexes to others. */
  #lostAbove = Number.POSITIVE_INFINITY
  /** The name of the log's last process. */
  readonly #owner: string | undefined
  /** The origin of the log's history. Undefined while the log is new. */
  #origin: string | undefined
  #hasCompared = false

  constructor(persisted: PersistentState) {
    this.#upTo = Math.max(persisted.index, persisted.checkpointIndex)
    this.#owner = persisted.owner?.name
    this.#origin = this.#owner === undefined ? undefined : persisted.last?.view.origin
  }

  get upTo(): number {
    return this.#upTo
  }

  /** The log has the group's history, up to a view with this incarnation. */
  onLogComplete({ validViews, last, seat }: PersistentState, self: Pick<Peer, 'name' | 'incarnation'>): void {
    // A member with a new log may first found a group of its own, and find the one with the history later.
    const isNew = this.#origin !== last!.view.origin
    if (this.#hasCompared && !isNew) return
    this.#hasCompared = true
    this.#origin = last!.view.origin
    const isSelf = ({ incarnation }: Peer): boolean => incarnation === self.incarnation
    const isFormer = (member: Peer): boolean =>
      !isSelf(member) &&
      (member.name === self.name || member.name === this.#owner || (seat !== undefined && member.seat === seat))
    // A new log may replace one that had everything, under any name.
    const at = validViews.findLastIndex(({ view }) =>
      isNew ? !view.members.some(isSelf) : view.members.some(isFormer),
    )
    this.onRewind(0)
    if (isNew || at >= 0) this.#upTo = Math.max(this.#upTo, (validViews[at + 1] ?? last).index)
  }

  /** Messages with a higher index were orphans. The application may still be reading them until the next rewind. */
  onOrphans(index: number): void {
    this.#lostAbove = Math.min(this.#lostAbove, index)
  }

  /** A pass through the log begins. @param position  index of the last message that the application has received */
  onRewind(position: number): void {
    this.#upTo = Math.min(Math.max(this.#upTo, position), this.#lostAbove)
    this.#lostAbove = Number.POSITIVE_INFINITY
  }
}
