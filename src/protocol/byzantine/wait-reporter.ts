import type { Counters } from '../contract/counters.js'
import type { SendBlockReason } from '../contract/events.js'
import type { Outbox } from '../contract/outbox.js'
import { BlockageReporter } from '../engine/blockage-reporter.js'
import type { Blocker } from '../engine/member-status.js'
import { blockerOf } from './blockers.js'
import type { BlockSender } from './consensus/block-sender.js'
import type { ByzantineEpoch } from './epochs/epoch.js'
import type { ByzantinePeer } from './peers.js'
import type { Ledger } from './storage/ledger.js'

/** A block that waits longer for its decision is reported. */
const OVERDUE_MS = 500

interface WaitingMember {
  readonly name: string
  /** Whether its own application or disk is behind. */
  isStalled(): boolean
}

/** Tells the application whether this member has a quorum, and why its calls wait. */
export class WaitReporter {
  /** As last reported. False until this member has joined. */
  hasQuorum = false
  readonly #self: WaitingMember
  readonly #sender: BlockSender
  readonly #ledger: Ledger
  readonly #outbox: Outbox
  readonly #counters: Counters
  readonly #blockages = new BlockageReporter()

  constructor(self: WaitingMember, sender: BlockSender, ledger: Ledger, outbox: Outbox, counters: Counters) {
    this.#self = self
    this.#sender = sender
    this.#ledger = ledger
    this.#outbox = outbox
    this.#counters = counters
  }

  get deadlineMs(): number {
    return this.#blockages.deadlineMs
  }

  /** The reason of the wait that has been reported and has not ended, or null. */
  get reported(): SendBlockReason | null {
    return this.#blockages.reported
  }

  reportQuorum({ roster }: ByzantineEpoch, reachable: readonly ByzantinePeer[]): void {
    const hasQuorum = 1 + reachable.length >= roster.quorum
    if (hasQuorum !== this.hasQuorum) this.#outbox.events.push({ type: 'quorum', hasQuorum })
    this.hasQuorum = hasQuorum
  }

  /** Reports a blocker that has lasted, and also its end. */
  reportBlocker(blocker: Blocker | null, nowMs: number): void {
    const reason = (blocker?.reason as SendBlockReason | undefined) ?? null
    const event = this.#blockages.look(reason, 0, nowMs, () => blocker!.members)
    if (event?.type === 'blocked') this.#counters.blocks++
    if (event !== null) this.#outbox.events.push(event)
  }

  /** Why this member gets no decision in its epoch. Null while it has a quorum and no block is overdue. */
  decisionBlocker(epoch: ByzantineEpoch, hasJoined: boolean, nowMs: number): Blocker | null {
    const sinceMs = Math.max(this.#sender.open?.claimedAtMs ?? nowMs, epoch.transmitter.pushedAtMs)
    if (this.hasQuorum && nowMs - sinceMs < OVERDUE_MS) return null
    const { roster, admission } = epoch
    const { isVoter, primary } = epoch.agreement
    const reachable = epoch.peers.inReach(nowMs)
    const unadmitted = isVoter ? null : admission.blocker(this.#ledger.position, reachable, nowMs)
    if (unadmitted !== null) return unadmitted
    const self = { name: this.#self.name, isVoter, isStalled: this.#self.isStalled() }
    const tooOld = epoch.peers.tooOld(nowMs)
    return blockerOf({ roster, reachable, tooOld, self, expect: hasJoined ? 0 : epoch.expect, primary })
  }
}
