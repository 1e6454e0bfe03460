import type { ChangeOrigin, ReplicaOptions } from './contract.js'

export const LOCK_STATE = 'tutti/lock'

/** A call that waits for a lock or holds it. */
export interface LockClaim {
  readonly id: string
  /** Incarnation of its member. */
  readonly by: string
}

/** A lock that is in use. The first claim holds it. */
export interface LockQueue {
  claims: LockClaim[]
  /** Token of the message that gave it to the first claim. */
  token: bigint
}

export type LockQueues = Map<string, LockQueue>

/** `gone`: incarnation of a member that can no longer act for the group. */
export type LockChange =
  { readonly name: string; readonly id: string; readonly isFree: boolean } | { readonly gone: string }

/** A change without an effect: no claim has this id. */
export const LOCK_BARRIER: LockChange = { name: '', id: '', isFree: true }

export const LOCK_MACHINE: ReplicaOptions<LockQueues, LockChange> = {
  initial: () => new Map(),
  apply,
  barrier: LOCK_BARRIER,
}

/** By the claims of a queue: the same claims by id. It is no part of the state, so a restored queue builds its own. */
const indexes = new WeakMap<readonly LockClaim[], Map<string, LockClaim>>()

function indexOf({ claims }: LockQueue): Map<string, LockClaim> {
  let index = indexes.get(claims)
  if (index === undefined) {
    index = new Map(claims.map(claim => [claim.id, claim]))
    indexes.set(claims, index)
  }
  return index
}

export const claimIn = (queue: LockQueue | undefined, id: string): LockClaim | undefined =>
  queue && indexOf(queue).get(id)

function apply(queues: LockQueues, change: LockChange, { from, token }: ChangeOrigin): undefined {
  const update = (name: string, edit: (queue: LockQueue) => void): void => {
    const queue = queues.get(name) ?? { claims: [], token }
    const [holder] = queue.claims
    edit(queue)
    if (queue.claims[0] !== holder) queue.token = token
    if (queue.claims.length === 0) queues.delete(name)
    else queues.set(name, queue)
  }
  if ('gone' in change) for (const name of queues.keys()) update(name, queue => removeMember(queue, change.gone))
  else if (change.isFree) update(change.name, queue => remove(queue, change.id))
  else update(change.name, queue => enqueue(queue, { id: change.id, by: from.incarnation }))
}

function enqueue(queue: LockQueue, claim: LockClaim): void {
  const earlier = claimIn(queue, claim.id)
  // A member that was excluded keeps its place.
  if (earlier === undefined) queue.claims.push(claim)
  else queue.claims[queue.claims.indexOf(earlier)] = claim
  indexOf(queue).set(claim.id, claim)
}

function remove(queue: LockQueue, id: string): void {
  const claim = claimIn(queue, id)
  if (claim === undefined) return
  queue.claims.splice(queue.claims.indexOf(claim), 1)
  indexOf(queue).delete(id)
}

function removeMember(queue: LockQueue, incarnation: string): void {
  queue.claims = queue.claims.filter(({ by }) => by !== incarnation)
}

/**
 * The names of one lock: '42', 42 and 42n. Each has its own queue, and the queue with the lowest token goes first.
 * Only the text is sent, but old logs have claims under the other spellings.
 */
export function spellingsOf(name: string): string[] {
  if (typeof name === 'object' || typeof name === 'boolean') return [name]
  const text = String(name)
  const spellings: unknown[] = [text]
  if (String(Number(text)) === text) spellings.push(Number(text))
  if (/^(0|-?[1-9]\d*)$/.test(text)) spellings.push(BigInt(text))
  return spellings as string[]
}
