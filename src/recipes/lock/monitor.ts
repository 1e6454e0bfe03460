import type { Group, Replica } from 'tutti'
import { REPORT_AFTER_MS } from '../../runtime/wait-monitor.js'
import { type LockChange, type LockClaim, type LockQueues, spellingsOf } from '../../services/machines/lock.js'

const POLL_MS = 500
/** Ends the id of a claim that `lock` has made while its member held a lock. */
const NESTED = ' nested'

/** @param call  the number of the call at its member */
export const claimId = (incarnation: string, call: number, isNested: boolean): string =>
  `${incarnation} ${call}${isNested ? NESTED : ''}`

const callOf = ({ id }: LockClaim): number => Number(id.split(' ')[1])

/** The calls of this member that wait for one lock. */
interface Waiters {
  /** By id of the claim, the oldest first. */
  readonly sinceMs: Map<string, number>
  isReported?: boolean
  /**
   * The claims in the cycle at the last poll, since when they have been the same, and whether it has had its warning.
   */
  cycle?: { readonly ids: string; readonly sinceMs: number; isReported?: boolean } | undefined
}

/** An edge of the wait-for graph: a claim, and the lock for which it waits. */
interface Wait {
  readonly name: string
  readonly claim: LockClaim
}

/**
 * Reports the calls of `lock` that wait a long time for another holder, and warns of cycles.
 *
 * The table does not say whether a holder awaits a later call of its member. So a cycle is only likely to be a
 * deadlock, and no call is rejected.
 */
export class LockMonitor {
  readonly #group: Group
  readonly #replica: Replica<LockQueues, LockChange>
  /** By name of the lock. */
  readonly #waiters = new Map<string, Waiters>()
  #isPolling = false

  constructor(group: Group, replica: Replica<LockQueues, LockChange>) {
    this.#group = group
    this.#replica = replica
  }

  /** Returns a function to call when the wait has ended. */
  watch(name: string, id: string): () => void {
    const waiters = this.#waiters.getOrInsertComputed(name, () => ({ sinceMs: new Map() }))
    waiters.sinceMs.set(id, this.#group.internals.clock.now())
    if (!this.#isPolling) void this.#poll()
    return () => {
      waiters.sinceMs.delete(id)
      if (waiters.sinceMs.size === 0) this.#waiters.delete(name)
    }
  }

  async #poll(): Promise<void> {
    const { clock, budget } = this.#group.internals
    this.#isPolling = true
    while (this.#waiters.size > 0) {
      await new Promise<void>(resolve => this.#group.internals.after(POLL_MS, resolve))
      // Without a quorum no holder works, and the group reports what it lacks.
      if (!this.#group.hasQuorum) continue
      let graph: Map<string, Wait[]> | undefined
      for (const [name, waiters] of this.#waiters) {
        const [sinceMs] = waiters.sinceMs.values()
        const holder = this.#holderOf(name)
        if (clock.now() < sinceMs + REPORT_AFTER_MS || holder === undefined || waiters.sinceMs.has(holder.id)) continue
        if (!waiters.isReported) this.#report(name, holder)
        waiters.isReported = true
        graph ??= this.#nestedWaits()
        this.#reviewCycle(waiters, this.#cycleFrom(name, graph))
        if (budget.spend()) await budget.renewed()
      }
    }
    this.#isPolling = false
  }

  #report(name: string, holder: LockClaim): void {
    const member = this.#nameOf(holder)
    const advice =
      holder.by === this.#group.self.incarnation
        ? 'That is this member, and locks are not reentrant. ' +
          'Check that the work under the lock does not await this call'
        : 'Check whether its work hangs, or pass a signal to limit the wait'
    const remedy = `${member ?? FORMER} holds the lock ${quoted(name)}. ${advice}`
    this.#group.internals.reporter.onWaiting({
      call: 'lock',
      reason: 'held',
      members: member === undefined ? [] : [member],
      remedy,
    })
  }

  /** Busy members form cycles all the time, so only one that lasts gets a warning. */
  #reviewCycle(waiters: Waiters, cycle: readonly Wait[]): void {
    const nowMs = this.#group.internals.clock.now()
    const ids = cycle.map(({ name }) => this.#holderOf(name)?.id).join()
    if (waiters.cycle?.ids !== ids) waiters.cycle = { ids, sinceMs: nowMs }
    if (cycle.length === 0 || waiters.cycle.isReported || nowMs < waiters.cycle.sinceMs + REPORT_AFTER_MS) return
    waiters.cycle.isReported = true
    const steps = cycle.map(
      ({ name, claim }, i) =>
        `${this.#nameOf(claim) ?? FORMER} holds ${quoted(cycle.at(i - 1)!.name)} and waits for ${quoted(name)}`,
    )
    const remedy = 'Take nested locks in the same order everywhere, for example sorted by name'
    this.#group.internals.warn('TUTTI_LOCK_CYCLE', `possible deadlock: ${steps.join('; ')}. ${remedy}`)
  }

  /** By incarnation. */
  #nestedWaits(): Map<string, Wait[]> {
    const waits = new Map<string, Wait[]>()
    for (const [name, { claims }] of this.#replica.state) {
      for (const claim of claims) {
        if (!claim.id.endsWith(NESTED) || claim === this.#holderOf(name)) continue
        if (!waits.has(claim.by)) waits.set(claim.by, [])
        waits.get(claim.by)!.push({ name, claim })
      }
    }
    return waits
  }

  /** The shortest chain of waits from the holder of `start` to a call of this member for it. Empty if there is none. */
  #cycleFrom(start: string, graph: ReadonlyMap<string, readonly Wait[]>): Wait[] {
    const paths = new Map<string, Wait[]>([[start, []]])
    /** By incarnation: its waits after that call have been followed. */
    const followed = new Map<string, number>()
    for (const [held, path] of paths) {
      const holder = this.#holderOf(held)
      if (holder === undefined || callOf(holder) >= (followed.get(holder.by) ?? Number.POSITIVE_INFINITY)) continue
      if (held !== start) followed.set(holder.by, callOf(holder))
      for (const wait of graph.get(holder.by) ?? []) {
        // Two calls of a member for one lock are usually independent.
        if (wait.name === held || callOf(wait.claim) < callOf(holder)) continue
        if (wait.name === start && holder.by === this.#group.self.incarnation) return [...path, wait]
        if (!paths.has(wait.name)) paths.set(wait.name, [...path, wait])
      }
    }
    return []
  }

  #holderOf(name: string): LockClaim | undefined {
    const queues = spellingsOf(name).flatMap(spelling => this.#replica.state.get(spelling) ?? [])
    return queues.sort((a, b) => Number(a.token - b.token))[0]?.claims[0]
  }

  #nameOf({ by }: LockClaim): string | undefined {
    return this.#group.view.members.find(({ incarnation }) => incarnation === by)?.name
  }
}

const FORMER = 'a former member'

const quoted = (name: string): string => JSON.stringify(String(name))
