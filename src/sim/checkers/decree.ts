import type { AgreementEvent, TraceLine, TraceSeats, TraceVote } from '../trace.js'

/** The messages that the voters of one closing view sent about the next view. */
export interface Decree {
  readonly tag: number
  /** Ranks in order of seniority, from the first proposal; undefined if no proposal lists them. */
  voters: readonly number[] | undefined
  /** The seats, from the same proposal. Undefined if the view has none. */
  seats?: readonly TraceSeats[] | undefined
  /** The closing view, as in `Stay.view`, if a firewall has refused ports in it. */
  misledView?: string
  readonly proposals: Stated[]
  readonly decisions: Stated[]
  /** By ballot, the ranks that voted in it. */
  readonly votes: Map<number, Set<number>>
  /** By ballot and rank, the first promise. Only this one precedes every vote in the same ballot. */
  readonly promises: Map<number, Map<number, Promised>>
  /** By process, its promises and votes in order. */
  readonly answers: Map<string, AcceptorAnswer[]>
}

/** A value that a process proposed, or sent as decided. */
export interface Stated {
  readonly process: string
  /** 0 for a decision. */
  readonly ballot: number
  readonly value: string
  readonly founds?: boolean | undefined
  /** For a decision that founds a lineage, the number of its voters. */
  readonly survivors?: number | undefined
}

export interface Promised {
  readonly process: string
  readonly vote: TraceVote | undefined
}

export type AcceptorAnswer = Extract<AgreementEvent, { event: 'promised' | 'accepted' }>

/** Rank of the ballot's proposer. */
export const proposerOf = (ballot: number): number => ballot % 65_536

/** The value that was proposed in a ballot, if the trace has it. */
export const proposalAt = ({ proposals }: Decree, ballot: number): string | undefined =>
  proposals.find(proposal => proposal.ballot === ballot)?.value

/** A ballot as text: round and rank of the proposer. */
export const ballotText = (ballot: number): string => `${Math.floor(ballot / 65_536)}.${proposerOf(ballot)}`

type AgreementLine = Extract<TraceLine, AgreementEvent>

const AGREEMENT_EVENTS = new Set(['promised', 'proposed', 'accepted', 'decided', 'misled'])
const isAgreement = (line: TraceLine & { event: string }): line is AgreementLine => AGREEMENT_EVENTS.has(line.event)

/** Returns false if the line does not belong to an agreement. */
export function noteAgreement(decrees: Map<number, Decree>, line: Extract<TraceLine, { event: string }>): boolean {
  if (!isAgreement(line)) return false
  const { process } = line
  let decree = decrees.get(line.tag)
  if (decree === undefined) {
    decree = {
      tag: line.tag,
      voters: undefined,
      proposals: [],
      decisions: [],
      votes: new Map(),
      promises: new Map(),
      answers: new Map(),
    }
    decrees.set(line.tag, decree)
  }
  switch (line.event) {
    case 'proposed':
      if (line.voters.length > 0) decree.voters ??= line.voters
      decree.seats ??= line.seats
      state(decree.proposals, { process, ballot: line.ballot, value: line.value, founds: line.founds })
      break
    case 'misled':
      decree.misledView = `${line.lineage} ${line.view}`
      break
    case 'decided':
      state(decree.decisions, { process, ballot: 0, value: line.value, survivors: line.survivors })
      break
    case 'promised':
      promise(decree, process, line)
      answer(decree, process, line)
      break
    case 'accepted': {
      const ranks = decree.votes.get(line.ballot)
      if (ranks === undefined) decree.votes.set(line.ballot, new Set([line.rank]))
      else ranks.add(line.rank)
      answer(decree, process, line)
    }
  }
  return true
}

/** Messages are repeated on the wire, and noted once. */
function state(list: Stated[], stated: Stated): void {
  const { process, ballot, value } = stated
  if (list.some(each => each.process === process && each.ballot === ballot && each.value === value)) return
  list.push(stated)
}

function promise(
  { promises }: Decree,
  process: string,
  { ballot, rank, accepted }: AcceptorAnswer & { event: 'promised' },
): void {
  let ranks = promises.get(ballot)
  if (ranks === undefined) {
    ranks = new Map()
    promises.set(ballot, ranks)
  }
  if (!ranks.has(rank)) ranks.set(rank, { process, vote: accepted })
}

function answer({ answers }: Decree, process: string, line: AcceptorAnswer): void {
  const list = answers.get(process)
  if (list === undefined) answers.set(process, [line])
  else list.push(line)
}
