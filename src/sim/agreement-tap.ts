import type { Endpoint } from '../base/types.js'
import { proposerOf } from '../protocol/paxos/ballot.js'
import { toHex } from '../wire/bytes.js'
import { hash32 } from '../wire/checksum.js'
import { type Control, ControlReader } from '../wire/control-codec.js'
import { tutti } from '../wire/generated/control.js'
import { groupTagFor } from '../wire/group-name.js'
import {
  CONTROL,
  HEADER_BYTES,
  kindOf,
  MAGIC,
  OK,
  rankOf,
  stableOf,
  validateHeader,
  viewTagOf,
} from '../wire/header.js'
import { legOf, relabel, TO_RELAY } from '../wire/relayed.js'
import type { AgreementEvent, TraceSeats } from './trace.js'

/** The ranks and incarnations of the voters, the seats, the lineage and the id of each view, by its tag. */
export type Voters = Map<
  number,
  {
    readonly voters: number[]
    readonly incarnations: string[]
    readonly seats: TraceSeats[]
    readonly lineage: string
    readonly id: number
  }
>

const NOBODY: Endpoint = { address: '', port: 0 }
const NO_SEAT = new Uint8Array()

/** The first bytes of the frequent messages, which are not worth decoding. */
const ROUTINE_TAGS = [{ beat: {} }, { report: {} }, { nack: {} }, { tally: {} }, { hail: {} }, { join: {} }].map(
  body => tutti.Control.encode(body).finish()[0],
)
const ONLY_FRAGMENT = 1
const isRoutine = (packet: Uint8Array): boolean =>
  stableOf(packet, 0) === ONLY_FRAGMENT && ROUTINE_TAGS.includes(packet[HEADER_BYTES])

/**
 * Translates the control messages of one process into events of Paxos. A proposer's messages to itself are not on the
 * wire, so its own promise and vote are inferred from its requests to the others.
 */
export class AgreementTap {
  readonly #groupTag: number
  readonly #voters: Voters
  readonly #reader = new ControlReader()
  #misledTag = 0

  /** @param voters  shared by the taps of all processes */
  constructor(group: string, voters: Voters) {
    this.#groupTag = groupTagFor(group)
    this.#voters = voters
  }

  /** Returns the events in a datagram. */
  read(sent: Uint8Array): readonly AgreementEvent[] {
    if (kindOf(sent, 0) !== CONTROL || isRoutine(sent)) return []
    // What a client sends through a server counts here. What the server passes on is not its own, and stays foreign.
    const bytes = legOf(sent, 0) === TO_RELAY ? this.#restored(sent) : sent
    if (validateHeader(bytes, 0, bytes.length, this.#groupTag) !== OK) return []
    const body = this.#reader.read(bytes, 0, NOBODY)
    return body == null ? [] : this.#events(body, viewTagOf(bytes, 0), rankOf(bytes, 0))
  }

  /** Returns the event for the first probe of a view that a firewall refuses. */
  onRejected(probe: Uint8Array): readonly AgreementEvent[] {
    const tag = viewTagOf(probe, 0)
    const view = this.#voters.get(tag)
    if (view === undefined || tag === this.#misledTag) return []
    this.#misledTag = tag
    return [{ event: 'misled', tag, lineage: view.lineage, view: view.id }]
  }

  #restored(relayed: Uint8Array): Uint8Array {
    const plain = new Uint8Array(relayed)
    relabel(plain, MAGIC, this.#groupTag)
    return plain
  }

  #events(
    { prepare, promise, accept, accepted, decide, revive }: Control,
    tag: number,
    rank: number,
  ): AgreementEvent[] {
    // The restart of a group with seats founds a view of several members.
    this.#note(revive?.proposed)
    if (prepare) return [{ event: 'promised', tag, ballot: prepare.ballot ?? 0, rank }]
    if (promise) {
      const ballot = promise.acceptedBallot ?? 0
      const vote = promise.acceptedValue == null ? undefined : { ballot, value: this.#value(promise.acceptedValue) }
      return [{ event: 'promised', tag, ballot: promise.ballot ?? 0, rank, accepted: vote }]
    }
    if (accept) {
      const ballot = accept.ballot ?? 0
      const value = this.#value(accept.value)
      // Only a founder's first view comes from no decision. The founder is its one voter.
      const { voters = [0], seats = [] } = this.#voters.get(tag) ?? {}
      return [
        {
          event: 'proposed',
          tag,
          ballot,
          value,
          voters,
          ...(seats.length > 0 && { seats }),
          ...this.#founds(tag, accept.value),
        },
        { event: 'accepted', tag, ballot, rank: proposerOf(ballot) },
      ]
    }
    if (accepted) return [{ event: 'accepted', tag, ballot: accepted.ballot ?? 0, rank }]
    if (!decide) return []
    const founding = this.#founds(tag, decide.value) && { survivors: this.#survivors(tag, decide.value!.next!) }
    return [{ event: 'decided', tag, value: this.#value(decide.value), ...founding }]
  }

  /** Counts the voters of the closing view that continue. A member that `next` promotes had no vote on it. */
  #survivors(tag: number, next: tutti.View.$Properties): number | undefined {
    const { incarnations } = this.#voters.get(tag)!
    return next.members?.filter(({ incarnation }) => incarnations.includes(toHex(incarnation!))).length
  }

  #founds(tag: number, value: tutti.Value.$Properties | null | undefined): { founds: true } | undefined {
    const [closing, next] = [this.#voters.get(tag)?.lineage, value?.next?.lineage]
    return closing !== undefined && next && toHex(next) !== closing ? { founds: true } : undefined
  }

  /** Returns a short name for a value, and notes the voters of the view that it describes. */
  #value(value: tutti.Value.$Properties | null | undefined): string {
    this.#note(value?.next)
    const hash = hash32(tutti.Value.encode(value ?? {}).finish())
    return hash.toString(16).padStart(8, '0')
  }

  #note(view: tutti.View.$Properties | null | undefined): void {
    const { tag, members, lineage, seats, formerSeats } = view ?? {}
    if (!tag || !members || !lineage) return
    const ranks = [...members.keys()]
    const seatsOf = (list: readonly tutti.Seat.$Properties[]): TraceSeats => {
      const ids = list.map(({ id }) => toHex(id!))
      return { count: list.length, ranks: ranks.filter(rank => ids.includes(toHex(members[rank].seat ?? NO_SEAT))) }
    }
    this.#voters.set(tag, {
      voters: ranks.filter(rank => members[rank].voter),
      incarnations: members.filter(({ voter }) => voter).map(({ incarnation }) => toHex(incarnation!)),
      seats: [seats ?? [], formerSeats ?? []].filter(list => list.length > 0).map(seatsOf),
      lineage: toHex(lineage),
      id: view?.id ?? 0,
    })
  }
}
