import type { JoinOptions } from '../../runtime/join-options.js'
import type { CongestionOptions } from '../congestion.js'
import type { SeededRandom } from '../random.js'
import type { Release } from '../release.js'
import { secretOf } from '../rotation.js'
import { namesOf } from '../schedule.js'
import { type Scope, STATES, type StateName } from './history.js'

export interface StateOptions extends CongestionOptions {
  /** An older build. The group starts with it, and is upgraded member by member. */
  readonly release?: Release | undefined
  /** False: all members keep the older build. Default true. */
  readonly upgrade?: boolean | undefined
  /** The members' option of that name. There are one to four more hosts than that. Not with `release`. */
  readonly votersMax?: number | undefined
  /** The members have a secret. Not with `release`. */
  readonly sealed?: boolean | undefined
}

/** What the application on one host uses. */
export interface HostPlan {
  readonly name: string
  readonly isWitness: boolean
  /** The states that it opens right after `join`. */
  readonly opens: readonly StateName[]
  /** The states that it may open later. */
  readonly mayOpen: readonly StateName[]
  readonly isCandidate: boolean
}

/** The configuration of one run. */
export interface Plan extends Scope {
  /** The run begins with a rolling upgrade. */
  readonly isMixed: boolean
  readonly members: readonly HostPlan[]
  /** The options that every release knows. */
  readonly options: JoinOptions
  readonly checkpointBytes: number | undefined
  /** Size of the filler in each value, so that a snapshot has several parts. */
  readonly fillerBytes: number
  readonly latencyMs: readonly [min: number, max: number]
  readonly faults: number
}

const SMALL_LIMITS = { messageBytesMax: 4_096, windowBytesMax: 65_536, heldBytesMax: 0 }

export function planOf(random: SeededRandom, { release, upgrade = true, votersMax, sealed }: StateOptions): Plan {
  const isMixed = release !== undefined && upgrade
  const hosts = votersMax
    ? votersMax + 1 + random.below(4)
    : random.pick(isMixed ? [3, 3, 4] : [2, 3, 3, 3, 3, 3, 4, 5])
  const majority = Math.floor(hosts / 2) + 1
  const hasLogs = random.chance(0.3)
  const hasWitness = random.chance(0.3) && hosts > 2 && release === undefined
  const isUniform = random.chance(0.3) || isMixed
  const members = namesOf(hosts).map((name, i): HostPlan => {
    const isWitness = hasWitness && i === hosts - 1
    const mayOpen = STATES.filter(() => !isWitness && (isUniform || i === 0 || random.chance(0.7)))
    const opens = mayOpen.filter(() => isUniform || random.chance(0.7))
    return { name, isWitness, opens, mayOpen, isCandidate: !isWitness && (isUniform || random.chance(0.6)) }
  })
  return {
    hosts,
    hasLogs,
    quorumMin: random.chance(0.4) && release === undefined && majority <= (votersMax ?? hosts) ? majority : 1,
    isMixed,
    members,
    options: {
      expect: random.chance(0.7) || isMixed ? majority : 1,
      ...(votersMax && { votersMax }),
      ...(sealed && { secret: secretOf(0) }),
      ...(random.chance(0.25) && !isMixed && { limits: SMALL_LIMITS }),
      ...(hasLogs && { log: { dir: 'log', sync: random.pick(['always', 'interval', 'never'] as const) } }),
    },
    checkpointBytes: hasLogs ? random.pick([undefined, 4_096, 16_384]) : undefined,
    fillerBytes: random.pick([0, 0, 200, 2_000]),
    latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5],
    faults: random.pick([1, 2, 3, 5]),
  }
}
