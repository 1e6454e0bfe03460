import type { Ballot } from '../../../src/protocol/paxos/ballot.js'
import type { Value } from './synod.js'

export type Fault =
  | 'agreement' // two values were chosen, or taken for chosen
  | 'stability' // after one was chosen, a later ballot proposed another (P2b)
  | 'validity' // something was voted for that nobody had proposed in that ballot
  | 'learning' // a proposer took for chosen what was not
  | 'unbound' // a ballot had two values (B1)
  | 'promise' // a voter's promise or vote fell, or its vote was ahead of its promise
  | 'progress' // a quorum that can talk to a proposer undisturbed came to no decision

/** Observes everything that happens in one synod, and checks the results independently of the synod's own code. */
export class Judge {
  readonly faults = new Set<Fault>()
  readonly seen = {
    chosen: false,
    chosenAgain: false, // in more than one ballot
    rivals: false, // more than one value had votes
    outbid: false,
  }
  readonly #voters: readonly number[]
  /** Values by their serial numbers. */
  readonly #proposals = new Map<Ballot, number>()
  readonly #invented = new Set<number>()
  readonly #votes = new Map<Ballot, { readonly value: number; readonly by: Set<number> }[]>()
  readonly #told = new Set<number>()
  readonly #memories = new Map<number, { promised: Ballot; accepted: Ballot }>()

  constructor(voters: readonly number[]) {
    this.#voters = voters
  }

  report(fault: Fault): void {
    this.faults.add(fault)
  }

  isQuorum(ids: ReadonlySet<number>): boolean {
    const present = this.#voters.filter(id => ids.has(id)).length
    const absent = this.#voters.length - present
    return present > absent || (present === absent && ids.has(this.#voters[0]))
  }

  issued(ballot: Ballot, { serial }: Value, isFree: boolean): void {
    if (isFree) this.#invented.add(serial)
    if (this.#proposals.has(ballot) && this.#proposals.get(ballot) !== serial) this.report('unbound')
    this.#proposals.set(ballot, serial)
  }

  voted(id: number, ballot: Ballot, { serial }: Value): void {
    if (this.#proposals.get(ballot) !== serial || !this.#invented.has(serial)) this.report('validity')
    const votes = this.#votes.get(ballot) ?? []
    this.#votes.set(ballot, votes)
    // A voter that receives the same proposal again has already voted.
    if (votes.some(({ by }) => by.has(id))) return
    const same = votes.find(({ value }) => value === serial)
    if (same !== undefined) same.by.add(id)
    else votes.push({ value: serial, by: new Set([id]) })
  }

  outbid(): void {
    this.seen.outbid = true
  }

  /** A proposer considers a value chosen. */
  told({ serial }: Value): void {
    this.#told.add(serial)
    if (!this.#chosen.some(({ value }) => value === serial)) this.report('learning')
  }

  remembers(id: number, promised: Ballot, accepted: Ballot): void {
    const before = this.#memories.get(id)
    if (before !== undefined && (promised < before.promised || accepted < before.accepted)) this.report('promise')
    if (accepted > promised) this.report('promise')
    this.#memories.set(id, { promised, accepted })
  }

  /** Records whether the schedule so far could have caused an error. */
  takeStock(): void {
    this.seen.chosen = this.#chosen.length > 0
    this.seen.chosenAgain = this.#chosen.length > 1
    this.seen.rivals = new Set([...this.#votes.values()].flat().map(({ value }) => value)).size > 1
  }

  /** Checks the complete schedule. Votes and proposals are never undone, so a check at the end misses nothing. */
  conclude(): void {
    const chosen = this.#chosen
    const values = new Set([...chosen.map(({ value }) => value), ...this.#told])
    if (values.size > 1) this.report('agreement')
    for (const { ballot, value } of chosen)
      for (const [later, proposed] of this.#proposals)
        if (later > ballot && proposed !== value) this.report('stability')
  }

  get #chosen(): { readonly ballot: Ballot; readonly value: number }[] {
    return [...this.#votes].flatMap(([ballot, votes]) =>
      votes.filter(({ by }) => this.isQuorum(by)).map(({ value }) => ({ ballot, value })),
    )
  }
}
