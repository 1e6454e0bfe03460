import type { Order } from '../../../src/base/types.js'
import type { PacketCounts } from '../../../src/sim/packet-census.js'

export type SteadyCall = { readonly host: string; readonly bytes: number } & (
  | { readonly kind: 'send'; readonly order: Order; readonly safe: boolean }
  | { readonly kind: 'write' }
  | { readonly kind: 'request'; readonly to: string }
)

/** The network has dropped a packet at `atMs`, or a member has paused from then until `untilMs`. */
export interface Setback {
  readonly atMs: number
  readonly untilMs: number
}

/** Some calls, and the silence after them. A step begins when the one before it has ended. */
export interface Step {
  /** A step with one call makes it a lone call. */
  readonly calls: readonly SteadyCall[]
  readonly atMs: number
  /** When every call had resolved and had taken effect at every member. Undefined if that never happened. */
  readonly finishedAtMs: number | undefined
  /** In the order of their beginnings. */
  readonly setbacks: readonly Setback[]
  /** By when the network had dropped its last packet before this step. */
  readonly lastDropMs: number
  /** Whether the run has injected neither loss nor pauses so far. */
  readonly isCalm: boolean
  /** What has left the hosts until the end of the silence. */
  readonly packets: PacketCounts
}

/** The properties of a group and its network from which the bounds follow. */
export interface SteadySite {
  readonly members: number
  readonly hasPeers: boolean
  readonly hasFollowers: boolean
  /** The number of voters with a log. */
  readonly disks: number
  /** The longest round trip between two members, with the queue of any competing flow. */
  readonly roundTripMs: number
  /** The rate that the slowest link leaves to the group. */
  readonly bytesPerMs: number
}

export interface SteadyHistory {
  readonly site: SteadySite
  readonly steps: readonly Step[]
  /** The views and exclusions after the group had formed. */
  readonly viewChanges: readonly { readonly process: string; readonly atMs: number }[]
}

export function describeCalls(calls: readonly SteadyCall[]): string {
  const [call] = calls
  if (calls.length > 1) return `${calls.length} calls of ${[...new Set(calls.map(({ host }) => host))].join(' ')}`
  if (call.kind === 'send') return `a ${call.safe ? 'safe ' : ''}${call.order} message of ${call.bytes} B`
  return `a ${call.kind} of ${call.bytes} B${call.kind === 'request' ? ` to ${call.to}` : ''}`
}
