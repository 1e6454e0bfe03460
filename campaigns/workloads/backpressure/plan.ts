import type { Order } from '../../../src/base/types.js'
import { PROTOCOLS, type Protocol } from '../../../src/protocol/commit/decision.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import { ORDERS } from '../../order-mix.js'

/** Where messages are read: in the group's own sequence, or in that of a channel. */
export const STREAMS = ['group', 'jobs'] as const
export type StreamKind = (typeof STREAMS)[number]

export const PROTOCOL_CALLS = ['write', 'lock', 'import', 'call', 'ask', 'transaction'] as const
export type ProtocolCall = (typeof PROTOCOL_CALLS)[number]

/** A sender that outruns the readers. */
export interface Flood {
  readonly from: string
  readonly stream: StreamKind
  /** The receiver of `tell`, or undefined to send to all. */
  readonly to: string | undefined
  readonly order: Order
  readonly safe: boolean
  readonly messageBytes: number
  readonly messages: number
  /** The number of sends that it keeps unfinished. */
  readonly depth: number
}

/** A reader that holds the senders back. All other streams have listeners. */
export type SlowReader = { readonly name: string; readonly stream: StreamKind } & (
  | { readonly style: 'absent' | 'stuck' | 'slow' }
  | { readonly style: 'loop'; readonly awaits: readonly (ProtocolCall | 'send')[] }
)

/** What happens during the backlog. `visit`: a member joins, makes calls, fills its window and leaves. */
export type BacklogStep = 'calls' | 'visit' | 'join' | 'leave' | 'pause' | 'marathon'

export interface BackpressurePlan {
  /** The members at the start, oldest first. */
  readonly starters: readonly string[]
  /** The starter that the step `leave` removes. No call names it. */
  readonly leaver: string | undefined
  /** Starters that make no calls, so that nothing is read ahead for them. */
  readonly passive: readonly string[]
  readonly limits: { readonly windowBytesMax: number; readonly waitingSendsMax: number; readonly heldBytesMax: number }
  readonly votersMax: number | undefined
  readonly hasLogs: boolean
  /** The members have the option `state`, and the one that the step `join` adds restores it slowly. */
  readonly hasState: boolean
  readonly protocol: Protocol
  readonly loss: number
  readonly floods: readonly Flood[]
  readonly readers: readonly SlowReader[]
  readonly steps: readonly BacklogStep[]
}

const KIB = 1_024
/** The window of `tell`, with the simulator's receive buffers. */
export const DIRECT_WINDOW_BYTES = 256 * KIB

export function planOf(random: SeededRandom, options: ClusterOptions): BackpressurePlan {
  const theme = random.chance(0.02) ? 'marathon' : random.chance(0.12) ? 'churn' : 'mix'
  const { logs, servers } = options
  const votersMax = options.votersMax ?? (servers === undefined && random.chance(0.15) ? 3 : undefined)
  const sizes = votersMax ? [5, 6] : [2, 3, 3, 4, 5]
  const isFixed = theme !== 'mix' && votersMax === undefined && servers === undefined
  const size = isFixed ? 3 : sizeOf(options, random, sizes)
  const starters = namesOf(size)
  const leaver = size > 3 && random.chance(0.5) ? random.pick(starters) : undefined
  const stayers = starters.filter(name => name !== leaver)
  const hasLogs = logs ?? random.chance(0.2)
  const limits = {
    windowBytesMax: KIB * (theme === 'mix' ? random.pick([16, 16, 32, 64]) : 16),
    waitingSendsMax: random.pick([8, 30, 10_000]),
    heldBytesMax: KIB * random.pick([0, 16, 128]),
  }
  const floods = [floodOf(random, stayers, limits)]
  if (size > 2 && random.chance(0.3)) floods.push(floodOf(random, stayers, limits))
  const readers = floods
    .filter((_, at) => at === 0 || random.chance(0.5))
    .map(flood => readerOf(random, flood, stayers, theme === 'mix'))
  if (random.chance(0.3)) readers.push(readerOf(random, floods[0], stayers, true))
  const isSender = (name: string): boolean => floods.some(({ from }) => from === name)
  const { name, style } = readers[0]
  const isPassive = size > 2 && style !== 'loop' && !isSender(name) && (theme !== 'mix' || random.chance(0.5))
  const hasState = !hasLogs && theme === 'mix' && random.chance(0.25)
  const steps: BacklogStep[] =
    theme === 'churn'
      ? Array(12).fill('visit')
      : Array.from({ length: 1 + random.below(3) }, () => random.pick(['calls', 'calls', 'visit', 'pause'] as const))
  const insert = (step: BacklogStep): unknown => steps.splice(random.below(steps.length + 1), 0, step)
  if (theme === 'marathon') insert('marathon')
  if (leaver !== undefined) insert('leave')
  if (hasState || random.chance(0.2)) insert('join')
  return {
    starters,
    leaver,
    passive: isPassive ? [name] : [],
    limits,
    votersMax,
    hasLogs,
    hasState,
    protocol: random.pick(PROTOCOLS),
    loss: random.pick([0, 0, 0.01, 0.03]),
    floods,
    readers: readers.filter(
      (reader, at) => at === 0 || !(isPassive && reader.name === name && reader.style === 'loop'),
    ),
    steps: [...steps, 'calls'],
  }
}

function floodOf(random: SeededRandom, names: readonly string[], limits: BackpressurePlan['limits']): Flood {
  const windowBytes = limits.windowBytesMax
  const from = random.pick(names)
  const to = random.chance(0.2) ? random.pick(names.filter(name => name !== from)) : undefined
  const messageBytes = random.pick(to ? [4_000, 20_000, 300_000] : [200, 1_000, 1_000, 5_000, 1.5 * windowBytes])
  const backlogBytes = to ? DIRECT_WINDOW_BYTES / 2 : random.pick([1, 2, 6]) * windowBytes
  const depth = Math.min(200, limits.waitingSendsMax, Math.ceil(backlogBytes / messageBytes))
  const messages = Math.min(1_000, Math.ceil((to ? 6 * DIRECT_WINDOW_BYTES : 40 * windowBytes) / messageBytes))
  const stream = random.pick(STREAMS)
  return { from, to, stream, order: random.pick(ORDERS), safe: random.chance(0.15), messageBytes, messages, depth }
}

function readerOf(random: SeededRandom, flood: Flood, names: readonly string[], mayLoop: boolean): SlowReader {
  const { from, to, stream } = flood
  const name = to ?? (random.chance(0.1) ? from : random.pick(names.filter(name => name !== from)))
  if (!mayLoop || random.chance(0.6)) return { name, stream, style: random.pick(['absent', 'stuck', 'slow'] as const) }
  const calls = [...PROTOCOL_CALLS, 'send'] as const
  return { name, stream, style: 'loop', awaits: random.chance(0.5) ? calls : [random.pick(calls)] }
}
