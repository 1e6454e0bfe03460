import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { plannedHostOf } from '../../cluster/moves.js'
import { type ClusterOptions, hasAllStakeholders, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import { STATES, type StateName, type StateScope } from './history.js'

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
  readonly members: readonly HostPlan[]
  /** The states whose first change waits until a majority of the servers has opened them. */
  readonly needed: readonly StateName[]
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

export function planOf(random: SeededRandom, options: ClusterOptions): StatePlan {
  const { votersMax, servers, logs } = options
  const hosts = sizeOf(options, random, [2, 3, 3, 3, 3, 3, 4, 5])
  const majority = majorityOf(hosts)
  const hasLogs = logs ?? random.chance(0.3)
  const hasWitness = random.chance(0.3) && hosts > 2
  const isUniform = random.chance(0.3)
  const reliesOnServers = servers !== undefined && !hasLogs
  const needed: StateName[] = reliesOnServers ? ['list'] : []
  const members = namesOf(hosts).map((name, i): HostPlan => {
    const isWitness = hasWitness && i === hosts - 1
    const mayOpen = STATES.filter(
      state => !isWitness && (isUniform || i === 0 || random.chance(0.7) || needed.includes(state)),
    )
    const opens = mayOpen.filter(state => isUniform || random.chance(0.7) || needed.includes(state))
    return { name, isWitness, opens, mayOpen, isCandidate: !isWitness && (isUniform || random.chance(0.6)) }
  })
  const hasQuorumMin = random.chance(0.4) && majority <= (votersMax ?? hosts)
  return {
    hosts,
    hasLogs,
    hasAllStakeholders: hasAllStakeholders(options, hasLogs),
    keepsMaps: reliesOnServers && options.release === undefined,
    quorumMin: servers ? majorityOf(servers) : hasQuorumMin ? majority : 1,
    members,
    needed,
    options: {
      expect: random.chance(0.7) ? majority : 1,
      ...(random.chance(0.25) && { limits: SMALL_LIMITS }),
      ...(hasLogs && { log: { dir: 'log', sync: random.pick(['always', 'interval', 'never'] as const) } }),
    },
    checkpointBytes: hasLogs ? random.pick([undefined, 4_096, 16_384]) : undefined,
    fillerBytes: random.pick([0, 0, 200, 2_000]),
    latencyMs: random.chance(0.3) ? [2, 10] : [0.05, 0.5],
    faults: random.pick([1, 2, 3, 5]),
  }
}
