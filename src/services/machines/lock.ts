import type { ChangeOrigin, ReplicaOptions } from '../replica/options.js'

export const LOCK_STATE = 'tutti/lock'

/** A call that waits for a lock or holds it. */
export interface LockClaim {
  readonly id: string
  /** Incarnation of its member. */
  readonly by: string
}

/** A lock that is in use. The first claim holds it. */
export interface LockQueue {
  readonly claims: readonly LockClaim[]
  /** Token of the message that gave it to the first claim. */
  readonly token: bigint
}

export type LockQueues = Map<string, LockQueue>

/** `gone`: incarnation of a member that can no longer act for the group. */
export type LockChange =
  | { readonly name: string; readonly id: string; readonly isFree: boolean }
  | { readonly gone: string }

/** A change without an effect: no claim has this id. */
export const LOCK_BARRIER: LockChange = { name: '', id: '', isFree: true }

export const LOCK_MACHINE: ReplicaOptions<LockQueues, LockChange> = {
  initial: () => new Map(),
  apply,
  barrier: LOCK_BARRIER,
}

function apply(queues: LockQueues, change: LockChange, { from, token }: ChangeOrigin): undefined {
  const update = (name: string, next: (claims: readonly LockClaim[]) => readonly LockClaim[]) => {
    const before = queues.get(name)
    const claims = next(before?.claims ?? [])
    const isSameHolder = before !== undefined && before.claims[0] === claims[0]
    if (claims.length === 0) queues.delete(name)
    else queues.set(name, { claims, token: isSameHolder ? before.token : token })
  }
  if ('gone' in change) {
    for (const name of queues.keys()) update(name, claims => claims.filter(({ by }) => by !== change.gone))
  } else {
    const { name, id, isFree } = change
    const claim = { id, by: from.incarnation }
    update(name, claims => {
      if (isFree) return claims.filter(other => other.id !== id)
      // A member that was excluded keeps its place.
      const place = claims.findIndex(other => other.id === id)
      return place === -1 ? [...claims, claim] : claims.with(place, claim)
    })
  }
}

/**
 * The names of one lock: '42', 42 and 42n. Each has its own queue, and the queue with the lowest token goes first.
 * Sending the text alone would be simpler, but a member of release 0.1 would then hold 42 while this one holds '42'.
 */
export function spellingsOf(name: string): string[] {
  if (typeof name === 'object' || typeof name === 'boolean') return [name]
  const text = String(name)
  const spellings: unknown[] = [text]
  if (String(Number(text)) === text) spellings.push(Number(text))
  if (/^(0|-?[1-9]\d*)$/.test(text)) spellings.push(BigInt(text))
  return spellings as string[]
}
