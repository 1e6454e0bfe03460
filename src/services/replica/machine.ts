import type { Member } from '../../types.js'
import { packState, unpackState } from '../msgpack/index.js'
import type { ChangeOrigin, ReplicaOptions, SnapshotDecoder } from './options.js'

/** A change as bytes, with the message that carried it. */
export interface EncodedChange {
  readonly bytes: Uint8Array
  readonly origin: ChangeOrigin
  /** The members of the view in which the change was delivered. */
  readonly members: readonly Member[]
}

/** A state, with the index of the last change in it. */
export interface IndexedState {
  state: unknown
  index: number
  /** The members of the last view that the state has entered at this member. */
  members?: readonly Member[]
}

export interface ChangeFaults {
  /** The change is skipped. Every member fails on the same bytes, so the copies stay equal. */
  undecodable(error: unknown, origin: ChangeOrigin): void
  /** `apply` threw, and the state keeps what it had done until then. */
  threw(error: unknown, origin: ChangeOrigin): void
}

export type Machine = ReplicaOptions<unknown, unknown>

export const SKIPPED = Symbol('skipped')
/** The work of one turn of the event loop while a state is loaded. */
const TURN_BYTES = 131_072
/** Applying a change costs about as much as decoding this many further bytes. */
const CHANGE_BYTES = 64

/** Applies a change unless the state has it already. Returns the decoded change, or SKIPPED. */
export function applyChange(
  machine: Machine,
  target: IndexedState,
  { bytes, origin, members }: EncodedChange,
  faults: ChangeFaults,
): unknown {
  if (origin.index <= target.index) return SKIPPED
  enterView(machine, target, members)
  target.index = origin.index
  let change: unknown
  try {
    change = unpackState(bytes)
  } catch (error) {
    faults.undecodable(error, origin)
    return SKIPPED
  }
  try {
    const next = machine.apply(target.state, change, origin)
    if (next !== undefined) target.state = next
  } catch (error) {
    faults.threw(error, origin)
  }
  return change
}

export const replaying = (machine: Machine): Machine =>
  machine.inReplay ? { ...machine, ...machine.inReplay } : machine

/** Returns whether the view has changed the state. */
export function enterView(machine: Machine, target: IndexedState, members: readonly Member[]): boolean {
  if (target.members === members) return false
  target.members = members
  return machine.enterView?.(target.state, members) ?? false
}

/** @param encode  encodes the state of a machine without `snapshot` */
export const snapshotOf = (
  { snapshot }: Machine,
  state: unknown,
  encode: (state: unknown) => Uint8Array = packState,
): Iterable<Uint8Array> => (snapshot === undefined ? [encode(state)] : snapshot(state))

export async function restore(
  machine: Machine,
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  nextTurn: () => Promise<void>,
): Promise<unknown> {
  const decoder = decoderOf(machine)
  const budget = new TurnBudget()
  for await (const part of parts) {
    decoder.write(part)
    if (budget.spend(part)) await nextTurn()
  }
  return decoder.end()
}

export const decoderOf = (machine: Machine): SnapshotDecoder<unknown> => machine.decoder?.() ?? wholeDecoder(machine)

function wholeDecoder({ restore }: Machine): SnapshotDecoder<unknown> {
  const parts: Uint8Array[] = []
  return {
    write: part => void parts.push(part),
    end: () => (restore === undefined ? unpackState(Buffer.concat(parts)) : restore(parts)),
  }
}

/** Divides long work into turns of the event loop. */
export class TurnBudget {
  #bytes = 0

  /** Counts a part or a change. Returns true if the event loop should run now. */
  spend({ length }: Uint8Array): boolean {
    this.#bytes += length + CHANGE_BYTES
    if (this.#bytes < TURN_BYTES) return false
    this.#bytes = 0
    return true
  }
}
