import { once } from 'node:events'
import type { Group } from 'tutti'
import { abortable, onAbort } from '../../base/async.js'
import { AsyncScope } from '../../base/async-scope.js'
import { lockOf, SHARD_LOCK_PREFIX, type ShardList, shardAt } from '../../services/machines/shards.js'
import { campaign } from '../lock/candidacy.js'
import { type Lease, locksOf } from '../lock/locks.js'
import type { ShardTable, Worker } from './table.js'

export interface ShardCall {
  readonly name: string
  readonly shards: ShardList
  readonly primaryOnly: boolean
  work(shard: number | string, lease: Lease): unknown
}

/**
 * One call of `shards`. It competes for the leadership of each shard that is assigned to its member. An assignment may
 * be stale, so exclusion rests on the locks alone: the next owner gets the lock when the work of the last one has
 * settled.
 */
export class ShardWorker implements Worker {
  readonly shards: ShardList
  readonly #group: Group
  readonly #call: ShardCall
  /** By position: ends the claim to an assigned shard. */
  readonly #assigned = new Map<number, AbortController>()
  /** Includes the terms of shards that this member is giving up. They never reject. */
  readonly #terms = new Set<Promise<void>>()
  readonly #running = new AbortController()
  readonly #scope = new AsyncScope()
  readonly #errors: unknown[] = []

  constructor(group: Group, call: ShardCall) {
    this.shards = call.shards
    this.#group = group
    this.#call = call
  }

  /** Settles when the worker has stopped, and all its work has settled. */
  async run(table: ShardTable, signal: AbortSignal | undefined): Promise<void> {
    const { name } = this.#call
    const remove = table.enrol(name, this)
    const stop = () => this.#stop(signal?.reason)
    const ended = Promise.withResolvers<void>()
    const forgetSignal = onAbort(signal, stop)
    const forgetLeaving = this.#group.internals.beforeLeaving(() => {
      stop()
      return ended.promise
    })
    if (!this.#isStopped) await once(this.#running.signal, 'abort')
    forgetSignal()
    remove()
    await Promise.all(this.#terms)
    forgetLeaving()
    ended.resolve()
    if (this.#errors.length > 1)
      throw new AggregateError(this.#errors, `the work on ${this.#errors.length} of the shards ${name} has failed`)
    if (this.#errors.length === 1) throw this.#errors[0]
  }

  get #isStopped(): boolean {
    return this.#running.signal.aborted
  }

  /** Takes a lock that no other member wants. */
  async ready(): Promise<void> {
    const { signal } = this.#running
    try {
      const locks = await abortable(locksOf(this.#group), signal)
      await locks.call(SHARD_LOCK_PREFIX + this.#group.self.incarnation, () => {}, signal, this.#call.primaryOnly)
    } catch (error) {
      if (!this.#isStopped) throw error
    }
  }

  assign(positions: readonly number[]): void {
    if (this.#isStopped) return
    const kept = new Set(positions)
    for (const position of this.#assigned.keys()) if (!kept.has(position)) this.#giveUp(position)
    // A listener for the end of a lease may have stopped this worker.
    for (const position of positions) if (!this.#isStopped && !this.#assigned.has(position)) this.#claim(position)
  }

  fail(error: unknown): void {
    if (!this.#errors.includes(error)) this.#errors.push(error)
    this.#stop()
  }

  #stop(reason?: unknown): void {
    this.#running.abort()
    for (const position of this.#assigned.keys()) this.#giveUp(position, reason)
  }

  #giveUp(position: number, reason?: unknown): void {
    const claim = this.#assigned.get(position)!
    this.#assigned.delete(position)
    claim.abort(reason)
  }

  #claim(position: number): void {
    const { name, primaryOnly } = this.#call
    const shard = shardAt(this.shards, position)
    const claim = new AbortController()
    this.#assigned.set(position, claim)
    const subject = `the work on shard ${shard} of ${name}`
    const work = (lease: Lease) => this.#work(shard, subject, lease)
    const candidacy = { name: lockOf(name, shard), subject, signal: claim.signal, primaryOnly, work }
    const term: Promise<void> = this.#scope
      .run(() => campaign(this.#group, candidacy))
      .catch(error => this.fail(error))
      .then(() => void this.#terms.delete(term))
    this.#terms.add(term)
  }

  async #work(shard: number | string, subject: string, lease: Lease): Promise<void> {
    const settled = Promise.withResolvers<void>()
    const forget = onAbort(lease.signal, () => {
      const remedy =
        `${subject} is still running although its signal has aborted, and the next owner waits for it. ` +
        'Pass the signal to everything that the work awaits'
      void this.#group.internals.watchTask(settled.promise, remedy)
    })
    try {
      await this.#call.work(shard, lease)
    } finally {
      forget()
      settled.resolve()
    }
  }
}
