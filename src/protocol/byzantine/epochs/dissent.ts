import { TuttiError } from '../../../base/errors.js'
import { clause } from '../../../base/prose.js'
import type { Blocker } from '../../engine/member-status.js'
import type { ByzantineSetup } from '../consensus/agreement.js'
import type { Peers } from '../peers.js'

/** How long a joiner waits for the successions that lead to a later epoch. */
const SUCCESSION_MS = 3_000
const SHARED_OPTIONS =
  'byzantine.members, byzantine.checkpointBytes, limits.messageBytesMax, and the use of `state` and `log`'

/**
 * What it means for this member that the others run a different group. *Strangers* have another roster, and keep it
 * from joining. *Refounders* have begun another history. Either kind counts only if there are k + 1 of them.
 */
export class RosterDissent {
  readonly #setup: ByzantineSetup
  readonly #peers: Peers
  readonly #hasLog: boolean
  readonly #startedMs: number

  /** @param startedMs  when this process began to listen */
  constructor(setup: ByzantineSetup, peers: Peers, hasLog: boolean, startedMs: number) {
    this.#setup = setup
    this.#peers = peers
    this.#hasLog = hasLog
    this.#startedMs = startedMs
  }

  /** The error that ends this member, if any. At its first start, it waits for the strangers to add it instead. */
  error(hasJoined: boolean, nowMs: number): TuttiError | undefined {
    const strangers = this.#setup.isFirstStart ? undefined : this.#strangers(hasJoined, nowMs)
    if (strangers !== undefined) {
      return new TuttiError(
        'ERR_TUTTI_MEMBERS',
        `${clause(strangers, 'has', 'have')} different options. ` +
          `These must be equal at all members: ${SHARED_OPTIONS}. ` +
          'A new member that starts before reconfigure is called needs byzantine.firstStart',
      )
    }
    const refounders = this.#peers.dissenters('lineage', nowMs)
    if (refounders === undefined) return undefined
    const remedy = this.#hasLog
      ? "Keep this member's log, which may be the last copy of the old history. " +
        'If those members were started with the wrong directories, restart them with the right ones. ' +
        "To follow their history instead, move this member's log aside"
      : 'To follow their history, join again'
    return new TuttiError(
      'ERR_TUTTI_LINEAGE',
      `${clause(refounders, 'has', 'have')} begun another history of the group. ${remedy}`,
    )
  }

  /** Null unless strangers keep this member from joining. */
  blocker(hasJoined: boolean, nowMs: number): Blocker | null {
    const strangers = this.#strangers(hasJoined, nowMs)
    if (strangers === undefined) return null
    const remedy =
      `${clause(strangers, 'has', 'have')} another list of members, or other options. ` +
      'To add this member, call reconfigure there. Otherwise, compare byzantine.members'
    return { reason: 'refused', members: strangers, remedy }
  }

  #strangers(hasJoined: boolean, nowMs: number): string[] | undefined {
    const peers = this.#peers
    if (hasJoined || this.#setup.roster.epoch.number > 0) return undefined
    // Some members may have begun this member's epoch while the others have not yet.
    if (peers.inReach(nowMs).some(({ status }) => status!.epoch)) return undefined
    const isOverdue = nowMs - this.#startedMs >= SUCCESSION_MS
    return peers.dissenters('roster', nowMs) ?? (isOverdue ? peers.dissenters('epoch', nowMs) : undefined)
  }
}
