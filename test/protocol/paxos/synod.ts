import { Acceptor, type Vote } from '../../../src/protocol/paxos/acceptor.js'
import { type Ballot, ballotOf } from '../../../src/protocol/paxos/ballot.js'
import { Proposer } from '../../../src/protocol/paxos/proposer.js'
import { electorateOfVoters } from '../../../src/protocol/paxos/quorum.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { Judge } from './judge.js'

/** Each new value is a new object. A message is encoded and decoded on its way, so the receiver has another object. */
export interface Value {
  readonly serial: number
}

/** The classes of a synod, so that tests can replace them with broken ones. */
export interface Parts {
  acceptor(): Acceptor<Value>
  proposer(ballot: Ballot, voters: readonly number[]): Proposer<Value>
  ballot(round: number, rank: number): Ballot
}

export const SOUND: Parts = {
  acceptor: () => new Acceptor(),
  proposer: (ballot, voters) => new Proposer(ballot, electorateOfVoters(voters)),
  ballot: ballotOf,
}

type Message =
  | { readonly kind: 'prepare'; readonly to: number; readonly from: Caller; readonly ballot: Ballot }
  | {
      readonly kind: 'promise'
      readonly to: Caller
      readonly from: number
      readonly ballot: Ballot
      readonly accepted: Vote<Value> | null
    }
  | {
      readonly kind: 'accept'
      readonly to: number
      readonly from: Caller
      readonly ballot: Ballot
      readonly value: Value
    }
  | { readonly kind: 'accepted'; readonly to: Caller; readonly from: number; readonly ballot: Ballot }

/** A proposer that begins ballots, one after the other. */
interface Caller {
  readonly rank: number
  /** Round of its latest ballot. It survives a crash, so that the proposer never uses a ballot twice. */
  round: number
  current: Proposer<Value> | null
}

/** Probabilities, drawn again for each schedule: an event that is rare on average is common in some schedules. */
interface Climate {
  readonly arrival: number
  readonly loss: number
  readonly repeat: number
  /** Any message arrives next, instead of the oldest one. */
  readonly delay: number
  readonly crash: number
  readonly call: number
  /** A proposer knows the latest round of all, instead of only its own. */
  readonly informed: number
  /** The proposer acts on a quorum of promises at once, instead of waiting for later ones. */
  readonly prompt: number
  /** A message to all voters is sent to one of them. */
  readonly reach: number
  /** The same for proposals. The fewer voters receive one, the longer it takes until a value is chosen. */
  readonly reachOfProposals: number
}

const climateOf = (random: SeededRandom): Climate => ({
  arrival: random.between(0.8, 0.95),
  loss: random.between(0, 0.2),
  repeat: random.between(0, 0.2),
  delay: random.fraction(),
  crash: random.between(0, 0.2),
  call: random.between(0.1, 0.6),
  informed: random.fraction(),
  prompt: random.fraction(),
  reach: random.between(0.5, 1),
  reachOfProposals: random.between(0.1, 0.9),
})

const CALLERS = 3
/** Receives and answers every message, but is not a voter. */
const STRANGER = 1
/** In order of seniority, which differs from the order of the ids. */
const VOTERS = [7, 2, 9, 4, 5]
const IN_FLIGHT_MAX = 48

/**
 * Voters, a stranger and proposers on a network that loses, repeats and reorders messages. Random numbers alone decide
 * what happens next. The judge observes everything.
 */
export class Synod {
  readonly judge: Judge
  readonly #parts: Parts
  readonly #random: SeededRandom
  readonly #voters: readonly number[]
  readonly #acceptors = new Map<number, Acceptor<Value>>()
  readonly #callers: Caller[] = Array.from({ length: CALLERS }, (_, rank) => ({ rank, round: 0, current: null }))
  readonly #climate: Climate
  #inFlight: Message[] = []
  #serial = 0

  constructor(parts: Parts, voters: number, random: SeededRandom) {
    this.#parts = parts
    this.#random = random
    this.#climate = climateOf(random)
    this.#voters = VOTERS.slice(0, voters)
    this.judge = new Judge(this.#voters)
    for (const id of [...this.#voters, STRANGER]) this.#acceptors.set(id, parts.acceptor())
  }

  step(): void {
    const random = this.#random
    const { arrival, call, crash, loss, repeat, prompt } = this.#climate
    if (this.#inFlight.length > 0 && random.chance(arrival)) {
      const message = this.#take(random.chance(repeat))
      if (!random.chance(loss)) this.#deliver(message, random.chance(prompt))
      return
    }
    const caller = random.pick(this.#callers)
    if (random.chance(crash)) caller.current = null
    else if (random.chance(call)) this.#call(caller, random.chance(this.#climate.informed))
    this.#tell(caller)
  }

  /** The network becomes reliable. One proposer after the other reaches exactly a quorum and completes a ballot. */
  settle(): void {
    for (let ballots = 0; ballots < 2; ballots++) {
      const caller = this.#random.pick(this.#callers)
      const reached = this.#someQuorum()
      this.#inFlight = []
      this.#call(caller, true)
      for (const phase of ['prepare', 'accept']) {
        this.#speak(caller, id => reached.has(id))
        // The requests, and their answers.
        while (this.#inFlight.length > 0) this.#deliver(this.#take(false), false)
        if (phase === 'accept' && !caller.current!.isChosen) this.judge.report('progress')
      }
    }
  }

  get #roundMax(): number {
    return Math.max(...this.#callers.map(({ round }) => round))
  }

  #someQuorum(): Set<number> {
    const reached = new Set<number>()
    while (!this.judge.isQuorum(reached)) reached.add(this.#random.pick(this.#voters))
    return reached
  }

  #call(caller: Caller, isInformed: boolean): void {
    caller.round = 1 + (isInformed ? this.#roundMax : caller.round)
    caller.current = this.#parts.proposer(this.#parts.ballot(caller.round, caller.rank), this.#voters)
  }

  #tell(caller: Caller): void {
    const { reach, reachOfProposals } = this.#climate
    const isProposing = caller.current?.isPromised ?? false
    this.#speak(caller, () => this.#random.chance(isProposing ? reachOfProposals : reach))
  }

  /** Sends the next message that the proposer needs to send. */
  #speak(caller: Caller, isReached: (id: number) => boolean): void {
    const proposer = caller.current
    if (proposer === null) return
    const { ballot } = proposer
    if (proposer.isPromised && proposer.proposed === null) this.#propose(proposer)
    const value = proposer.proposed
    for (const to of this.#acceptors.keys()) {
      if (!isReached(to)) continue
      if (value === null) this.#send({ kind: 'prepare', to, from: caller, ballot })
      else this.#send({ kind: 'accept', to, from: caller, ballot, value: { ...value } })
    }
  }

  #propose(proposer: Proposer<Value>): void {
    const { ballot, bound } = proposer
    const value = bound ?? { serial: ++this.#serial }
    this.judge.issued(ballot, value, bound === null)
    proposer.propose(value)
  }

  #send(message: Message): void {
    if (this.#inFlight.length >= IN_FLIGHT_MAX) this.#inFlight.splice(this.#random.below(IN_FLIGHT_MAX), 1)
    this.#inFlight.push(message)
  }

  /** The message that arrives next. */
  #take(isRepeated: boolean): Message {
    const index = this.#random.chance(this.#climate.delay) ? this.#random.below(this.#inFlight.length) : 0
    const message = this.#inFlight[index]
    if (!isRepeated) this.#inFlight.splice(index, 1)
    return message
  }

  #deliver(message: Message, isPrompt: boolean): void {
    if (message.kind === 'prepare' || message.kind === 'accept') return this.#ask(message)
    const { current } = message.to
    if (current === null || current.ballot !== message.ballot) return
    if (message.kind === 'accepted') {
      current.onAccepted(message.from)
      if (current.isChosen) this.judge.told(current.proposed!)
      return
    }
    const { accepted } = message
    current.onPromise(message.from, accepted && { ballot: accepted.ballot, value: { ...accepted.value } })
    if (isPrompt && current.isPromised && current.proposed === null) this.#tell(message.to)
  }

  #ask(message: Message & { kind: 'prepare' | 'accept' }): void {
    const { to, from, ballot } = message
    const acceptor = this.#acceptors.get(to)!
    if (message.kind === 'prepare') {
      const isPromised = acceptor.prepare(ballot)
      if (isPromised) this.#send({ kind: 'promise', to: from, from: to, ballot, accepted: acceptor.accepted })
      else this.judge.outbid()
    } else if (acceptor.accept(ballot, message.value)) {
      this.judge.voted(to, ballot, message.value)
      this.#send({ kind: 'accepted', to: from, from: to, ballot })
    } else this.judge.outbid()
    this.judge.remembers(to, acceptor.promised, acceptor.accepted?.ballot ?? 0)
  }
}
