import type { Copy } from '../copy.js'
import type { StateBlocker } from '../locator.js'
import type { Version } from '../version.js'
import type { DirectoryRound } from './directory-round.js'

/**
 * Where the copies of a group's states come from, and what follows from that for writes, votes and leaving.
 * `DirectoryLocator` chooses the source once for each round: `LogSource` in a group with logs, and otherwise
 * `ElectedSource`.
 */
export interface StateSource {
  readonly round: DirectoryRound
  /** Whether a joiner gets its vote only when it has the directory and the tables. */
  readonly votersNeedTables: boolean
  /** Whether a member that wants a state could be left without it if this one left now. */
  readonly isNeeded: boolean
  /** Whether other members would lose a state with this one, should they be about to open it. */
  readonly isLastHolder: boolean
  /** The round begins. This member has not sent its report yet. */
  onRound(): void
  /** All reports are delivered. Gives the round its directory. */
  onReports(): void
  /** The directory of a visitor has received the states that it lacked. */
  onFilled(): void
  /** The directory has taken a notice. */
  onNotice(): void
  /** The directory is new, a notice has changed its entry for that state, or a wait for absent holders is over. */
  onEntry(name: string): void
  /** The directory knows that this member keeps a current copy which its application does not use. */
  onUnused(copy: Copy): void
  /** Takes the next step for a copy that is neither current nor loading. The round has its directory. */
  seek(copy: Copy): void
  /** Why `seek` finds no state. The round has its directory. */
  stateBlocker(name: string): StateBlocker | undefined
  /** Returns the version after a change from that incarnation, or null if the change is void. */
  count(name: string, from: string, index: number): Version | null
  /** Whether a change or a barrier from that incarnation is void at this place in the total order. */
  isVoid(name: string, from: string): boolean
  /** Whether the group accepts changes from this member's current copy. */
  isWritable(name: string): boolean
}
