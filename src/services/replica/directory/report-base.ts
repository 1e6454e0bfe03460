// Most views change no state, so most reports repeat the last directory. A *short* report leaves that out, and names it
// by a digest instead: its *base*. Short reports count only if all of them have the same base, and every other report
// is that of a visitor. Each member with that base then restores the full reports, and so computes the same directory
// as if they had been sent. In any other case, the members repeat their reports in full.

import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { pack } from '../../msgpack/index.js'
import { traitsOf } from '../built-in.js'
import type { DirectoryReport, KnownState, ReplicaStatus } from '../messages.js'
import { highestCount, isSameVersion } from '../version.js'

/** By name: the copies that one member held at the end of a round, with the versions that they had then. */
export type HeldCopies = ReadonlyMap<string, ReplicaStatus>

const DIGEST_DIGITS = 32

/** The last directory as this member remembers it at the start of a round. */
export class ReportBase {
  readonly #last: Pick<DirectoryReport, 'known' | 'tombstones'>
  readonly #holdings: ReadonlyMap<string, HeldCopies>

  /** @param holdings  by incarnation */
  constructor(
    { known, tombstones }: Pick<DirectoryReport, 'known' | 'tombstones'>,
    holdings: ReadonlyMap<string, HeldCopies>,
  ) {
    this.#last = { known, tombstones }
    this.#holdings = holdings
  }

  shorten(from: string, report: DirectoryReport): DirectoryReport {
    const held = this.#holdings.get(from)
    const open = new Set(report.statuses.map(({ name }) => name))
    const content = pack([this.#last, this.#holdings])
    return {
      ...report,
      known: report.known.filter(isMirrored),
      tombstones: undefined,
      statuses: report.statuses.filter(status => isMirrored(status) || !isSameStatus(status, held?.get(status.name))),
      omitted: {
        base: createHash('sha256').update(content).digest('hex').slice(0, DIGEST_DIGITS),
        closed: [...(held?.keys() ?? [])].filter(name => !open.has(name)),
        changeCount: highestCount(report.known),
        isStrict: report.statuses.some(({ isStrict }) => isStrict),
      },
    }
  }

  /** @param listsHolders  all members with this base know the same holders, so one list is enough */
  restore(from: string, { omitted, ...report }: DirectoryReport, listsHolders: boolean): DirectoryReport {
    const held = this.#holdings.get(from)
    const byName = new Map(held)
    for (const name of omitted!.closed) byName.delete(name)
    for (const status of report.statuses) byName.set(status.name, status)
    const statuses = [...byName.values()]
    const { known, tombstones } = this.#last
    return { ...report, known: reportedStates(known, held, statuses, listsHolders), tombstones, statuses }
  }
}

/** Whether the reports are those of visitors, and short ones with one base. */
export function haveOneBase(reports: Iterable<DirectoryReport>): boolean {
  const bases = new Set([...reports].filter(({ isVisitor }) => !isVisitor).map(({ omitted }) => omitted?.base))
  return bases.size <= 1 && !bases.has(undefined)
}

/** The states of the last directory as a member reports them, given the copies that it held then and has now. */
export function reportedStates(
  known: readonly KnownState[],
  held: HeldCopies | undefined,
  statuses: readonly ReplicaStatus[],
  listsHolders: boolean,
): KnownState[] {
  const copies = new Map(statuses.map(({ name, copy }) => [name, copy]))
  // The view change has overtaken the member's notice that it has closed the state.
  const hasClosed = (name: string): boolean => held?.has(name) === true && held.get(name)!.copy !== copies.get(name)
  return known.map(state => ({
    ...state,
    ...(!listsHolders && { holders: [] }),
    ...(hasClosed(state.name) && { isClosed: true as const }),
  }))
}

const isMirrored = ({ name }: { readonly name: string }): boolean => traitsOf(name).isMirrored === true

const isSameStatus = (a: ReplicaStatus, b: ReplicaStatus | undefined): boolean =>
  b !== undefined && isSameVersion(a.version, b.version) && isDeepStrictEqual({ ...a, version: b.version }, b)
