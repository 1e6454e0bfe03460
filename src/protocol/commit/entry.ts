import { type Decision, type Outcome, outcomeOf, type Protocol } from './decision.js'

/** A member's role in one transaction. */
export interface Site {
  readonly name: string
  /** False only for a caller that is not a participant. */
  readonly hasPart: boolean
  hasVoted: boolean
  isDone: boolean
  /** The session in which the transaction began has ended. */
  isGone: boolean
  /** Why the site's resource cannot carry out the outcome. The site is not done until an operator dismisses this. */
  heuristic?: string
}

/** A transaction from its *begin* to its last *done*. */
export interface TransactionEntry {
  readonly id: string
  readonly protocol: Protocol
  /** The caller first. */
  readonly sites: readonly Site[]
  /**
   * The transaction began in a table that a merge has discarded. `hasVoted` then means that the site knows no outcome.
   */
  readonly isOrphan: boolean
  decision: Decision | null
  /** The token of the change that decided the transaction. */
  token: bigint
}

/** A transaction that is undecided, or that a participant has not finished. */
export interface PendingTransaction {
  readonly id: string
  readonly protocol: Protocol
  readonly caller: string
  readonly participants: readonly string[]
  readonly status: Outcome | 'in-doubt' | 'heuristic'
  /** Names of the members that must vote, decide or finish. */
  readonly waitsFor: readonly string[]
  /** Only with the status 'heuristic': the group's outcome, and the participants that cannot carry it out. */
  readonly heuristic?: Heuristic
}

export interface Heuristic {
  readonly outcome: Outcome
  readonly deviations: readonly { readonly by: string; readonly detail: string }[]
}

/** Whether the site has a handler to run. */
export const isBusy = (site: Site | undefined): boolean => site?.isDone === false && site.heuristic === undefined

export function heuristicOf({ sites, decision }: TransactionEntry): Heuristic | undefined {
  const deviations = sites.flatMap(({ name, heuristic }) =>
    heuristic === undefined ? [] : { by: name, detail: heuristic },
  )
  return deviations.length === 0 ? undefined : { outcome: outcomeOf(decision!), deviations }
}

export function siteOf({ sites }: TransactionEntry, name: string): Site | undefined {
  for (const site of sites) if (site.name === name) return site
  return undefined
}

export const namesOf = (sites: readonly Site[]): string[] => sites.map(({ name }) => name)

export function awaitedSites({ sites, decision, protocol, isOrphan }: TransactionEntry): Site[] {
  if (decision !== null) return sites.filter(({ isDone }) => !isDone)
  if (protocol === 'group' || isOrphan) return sites.filter(({ hasVoted }) => !hasVoted)
  return sites.filter(({ isGone }) => protocol === 'two-phase' || !isGone).slice(0, 1)
}

export function describe(entry: TransactionEntry): PendingTransaction {
  const { id, protocol, sites, decision } = entry
  const heuristic = heuristicOf(entry)
  return {
    id,
    protocol,
    caller: sites[0].name,
    participants: namesOf(sites.filter(({ hasPart }) => hasPart)),
    status: decision === null ? 'in-doubt' : outcomeOf(decision),
    waitsFor: namesOf(awaitedSites(entry)),
    ...(heuristic && { status: 'heuristic', heuristic }),
  }
}
