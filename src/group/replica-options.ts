import type { Member } from '../types.js'
import { pack, unpack } from './packing.js'

/** The message that carried a change. */
export interface ChangeOrigin {
  readonly from: Member
  /** See `message.index` and `message.token`. */
  readonly index: number
  readonly token: bigint
}

/** A state with a copy at each member, which only messages in total order change. */
export interface ReplicaOptions<State, Change> {
  /** Returns the state before the first change. */
  initial(): State
  /**
   * Applies a change, at every member in the same order. It changes `state` in place and returns undefined, or it returns the new state. The result must depend
   * on the arguments alone: not on a clock or on random numbers.
   */
  apply(state: State, change: Change, origin: ChangeOrigin): State | undefined
  /** Returns the state as bytes, in parts, for a member that has none. They must not change with later changes. Default: MessagePack. */
  snapshot?: ((state: State) => Iterable<Uint8Array>) | undefined
  /** The reverse of `snapshot`. */
  restore?: ((parts: readonly Uint8Array[]) => State) | undefined
}

export const snapshotWhole = (state: unknown): Uint8Array[] => [pack(state)]
export const restoreWhole = <State>(parts: readonly Uint8Array[]): State => unpack(Buffer.concat(parts))
