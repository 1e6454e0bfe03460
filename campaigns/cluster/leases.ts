import { at, type Finding } from './checker.js'

export type LeaseException = 'lease in another lineage' | 'lease of a paused process'

interface Entry {
  readonly type: string
  readonly process: string
  readonly atMs: number
}

interface Grant extends Entry {
  /** The lock, leader or shard. A history with only one needs no name. */
  readonly name?: string
  readonly token: bigint
}

/** The leases in a history. Entries of the type `grant` begin them, and `stop` ends all of a process. */
export interface Leases<Any extends Entry, Granted extends Grant> {
  readonly entries: readonly Any[]
  readonly pauses: readonly (Entry & { readonly ms: number })[]
  /** Whether an entry of the holder ends that lease. */
  ends(entry: Any, grant: Granted): boolean
  /** Whether the guarantees cover these two leases together. */
  areExclusive(earlier: Granted, later: Granted): boolean
}

/** How long a process may need after a pause to notice that it has lost its lease. */
const NOTICE_MS = 1_000
/** A shorter pause cannot cost a lease, because the others do not suspect the process. */
const SUSPECT_MS = 400

const wasPaused = ({ pauses }: Pick<Leases<Entry, Grant>, 'pauses'>, paused: string, nowMs: number): boolean =>
  pauses.some(
    ({ process, atMs, ms }) =>
      process === paused && ms >= SUSPECT_MS && atMs + SUSPECT_MS <= nowMs && nowMs <= atMs + ms + NOTICE_MS,
  )

const isGrant = <Granted extends Grant>(entry: Entry): entry is Granted => entry.type === 'grant'

const leaseOf = ({ name = 'lock' }: Grant): string => `the lease of ${name}`

/** A name has one lease at a time. A paused process cannot know that its lease has ended. */
export function* oneHolderOf<Any extends Entry, Granted extends Grant>(
  leases: Leases<Any, Granted>,
): Generator<Finding<LeaseException>> {
  let held: Granted[] = []
  for (const entry of leases.entries) {
    const { type, process, atMs } = entry
    held = held.filter(grant => grant.process !== process || !(type === 'stop' || leases.ends(entry, grant)))
    if (!isGrant<Granted>(entry)) continue
    for (const other of held.filter(({ name }) => name === entry.name)) {
      const stale = other.token < entry.token ? other : entry
      if (!leases.areExclusive(other, entry)) yield 'lease in another lineage'
      else if (wasPaused(leases, stale.process, atMs)) yield 'lease of a paused process'
      else yield { process, atMs, what: `got ${leaseOf(entry)} ${at(entry)}, while ${other.process} held it` }
    }
    held.push(entry)
  }
}

/**
 * Each lease has a higher token than the earlier ones of its name. A paused process may learn late of a lease that has
 * already ended.
 */
export function* risingTokensOf<Any extends Entry, Granted extends Grant>(
  leases: Leases<Any, Granted>,
): Generator<Finding<LeaseException>> {
  const grants = (leases.entries as readonly Entry[]).filter(isGrant<Granted>)
  for (const [i, grant] of grants.entries()) {
    const { process, name, token, atMs } = grant
    const notLower = grants.slice(0, i).filter(earlier => earlier.name === name && earlier.token >= token)
    if (notLower.length === 0) continue
    const rival = notLower.find(earlier => leases.areExclusive(earlier, grant))
    if (rival === undefined) yield 'lease in another lineage'
    else if (rival.token > token && wasPaused(leases, process, atMs)) yield 'lease of a paused process'
    else
      yield {
        process,
        atMs,
        what: `got ${leaseOf(grant)} with the token ${token} ${at(grant)}, after ${rival.process} had ${rival.token}`,
      }
  }
}
