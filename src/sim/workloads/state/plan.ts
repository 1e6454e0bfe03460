import type { JoinOptions } from '../../../runtime/join-options.js'
import { lacks } from '../../abilities.js'
import { plannedHostOf } from '../../cluster/moves.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import type { SeededRandom } from '../../random.js'
import { STATES, type StateName, type StateScope } from './history.js'

/**
 * Options of `stateWorkload`. With a `release` before 0.3, the whole group starts with the older build, and is upgraded
 * member by member.
 */
export interface StateOptions extends ClusterOptions {}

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
export interface StatePlan extends StateScope {
  /** Whether the run begins with a rolling upgrade, because the older release does not survive all faults. */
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

export const hostPlanOf = ({ members }: StatePlan, name: string): HostPlan => ({
  ...members.find(planned => planned.name === plannedHostOf(name))!,
  name,
})

const SMALL_LIMITS = { messageBytesMax: 4_096, windowBytesMax: 65_536, heldBytesMax: 0 }

export function planOf(random: SeededRandom, options: StateOptions): StatePlan {
  const { release, upgrade = true, votersMax, servers, logs } = options
  const isMixed = lacks(release, 'recovery') && upgrade
  const hosts = sizeOf(options, random, isMixed ? [3, 3, 4] : [2, 3, 3, 3, 3, 3, 4, 5])
  const majority = majorityOf(hosts)
  const hasLogs = logs ?? random.chance(0.3)
  const hasWitness = random.chance(0.3) && hosts > 2 && !release?.lacks?.has('witness')
  const isUniform = random.chance(0.3) || isMixed
  const members = namesOf(hosts).map((name, i): HostPlan => {
    const isWitness = hasWitness && i === hosts - 1
    const mayOpen = STATES.filter(() => !isWitness && (isUniform || i === 0 || random.chance(0.7)))
    const opens = mayOpen.filter(() => isUniform || random.chance(0.7))
    return { name, isWitness, opens, mayOpen, isCandidate: !isWitness && (isUniform || random.chance(0.6)) }
  })
  const hasQuorumMin = random.chance(0.4) && !release?.lacks?.has('quorumMin') && majority <= (votersMax ?? hosts)
  return {
    hosts,
    hasLogs,
    quorumMin: servers ? majorityOf(servers) : hasQuorumMin ? majority : 1,
    isMixed,
    members,
    options: {
      expect: random.chance(0.7) || isMixed ? majority : 1,
      ...(random.chance(0.25) && !isMixed && { limits: SMALL_LIMITS }),
      ...(hasLogs && { log: { dir: 'log', sync: random.pick(['always', 'interval', 'never'] as const) } }),
    },
    checkpointBytes: hasLogs ? random.pick([undefined, 4_096, 16_384]) : undefined,
    fillerBytes: random.pick([0, 0, 200, 2_000]),
    latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5],
    faults: random.pick([1, 2, 3, 5]),
  }
}
