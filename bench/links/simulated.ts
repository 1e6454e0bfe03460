import { pino } from 'pino'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { Group } from '../../src/group/group.js'
import { openGroup } from '../../src/group/open-group.js'
import type { JoinOptions } from '../../src/runtime/join-options.js'
import { PacketCensus } from '../../src/sim/packet-census.js'
import type { Release } from '../../src/sim/release.js'
import { Simulation, type SimulationOptions } from '../../src/sim/simulation.js'
import {
  asRival,
  joinOptionsOf,
  LinkApplication,
  type LinkClock,
  memberName,
  ranksBelow,
  rivalHostOf,
} from './application.js'
import { figuresOf, type LinkFigures } from './figures.js'
import { bytesPerMsOf, checkScenario, LATER_MS, type LinkScenario, startersOf } from './scenario.js'
import { distance, disturb } from './simulated-faults.js'

export interface SimulatedLinkOptions {
  /** Default: 1. */
  readonly seed?: number | undefined
  /** As in `SimulationOptions`. */
  readonly path?: SimulationOptions['path']
  /** Another build, from `loadRelease`, which the last member runs. */
  readonly release?: Pick<Release, 'openGroup'> | undefined
  /** Another build, which all members run. If `release` is set too, the last member runs that. */
  readonly baseline?: Pick<Release, 'openGroup'> | undefined
}

type Joiner = (group: string, rank: number, host: number) => Promise<Group>

/** Lets the traffic of the joins die down. */
const SETTLE_MS = 2_000
const QUIET = pino({ enabled: false }, { write() {} })

/** Runs one scenario in the simulator. The figures depend on the seed, and not on the machine. */
export async function simulateLinks(scenario: LinkScenario, options: SimulatedLinkOptions = {}): Promise<LinkFigures> {
  rejectUnknownOptions('simulateLinks', options, new Set(['seed', 'path', 'release', 'baseline']))
  checkScenario(scenario)
  const { members, becomesFar, hasRival, hasDeath, warmUpMs, measureMs } = scenario
  const sim = simulationOf(scenario, options)
  const join = joinerOf(sim, scenario, options)
  const last = members - 1
  const form = async (name: string, hostOf: (rank: number) => number): Promise<Group[]> => {
    const joined = await sim.until(
      Promise.all(ranksBelow(startersOf(scenario)).map(rank => join(name, rank, hostOf(rank)))),
    )
    if (scenario.joinsLast && becomesFar !== 'joining') joined.push(await sim.until(join(name, last, hostOf(last))))
    return joined
  }
  if (becomesFar !== 'rerouted') distance(sim, scenario)
  const groups = await form('links', rank => rank)
  const rivalGroups = hasRival ? await form('rival', rank => rivalHostOf(scenario, rank)) : undefined
  await sim.run(SETTLE_MS)

  const census = new PacketCensus(scenario.mode === 'byzantine')
  sim.count(census)
  disturb(sim, scenario)
  const startMs = sim.nowMs
  const clock: LinkClock = { now: () => sim.nowMs, after: (ms, act) => sim.at(sim.nowMs + ms, act) }
  const play = (group: Group, rank: number): LinkApplication =>
    new LinkApplication(group, scenario, rank, clock, startMs)
  const applications = groups.map(play)
  const rivals = rivalGroups?.map(
    (group, rank) => new LinkApplication(group, asRival(scenario), rank, clock, startMs + LATER_MS),
  )
  if (becomesFar === 'joining') {
    await sim.run(LATER_MS)
    applications.push(play(await sim.until(join('links', last, last)), last))
  }
  await sim.run(Math.max(0, warmUpMs - (sim.nowMs - startMs)))
  const before = { ...sim.traffic }
  census.take()
  await sim.run(measureMs)

  const living = ranksBelow(hasDeath ? members - 1 : members)
  const readings = living.map(rank => applications[rank].stop())
  const rivalReadings = rivals?.map(application => application.stop())
  const { wireBytes, tcpBytes } = sim.traffic
  for (const rank of living) sim.crash(memberName(rank))
  return figuresOf(scenario, {
    readings,
    rivalReadings,
    kinds: census.take(),
    wireBytes: wireBytes - before.wireBytes,
    tcpBytes: tcpBytes - before.tcpBytes,
  })
}

function optionsOf(scenario: LinkScenario, rank: number): JoinOptions & { name: string } {
  const names = ranksBelow(scenario.members).map(memberName)
  // In the simulator, any text stands for a pair of keys.
  const keys = { key: names[rank], members: Object.fromEntries(names.map(name => [name, name])) }
  const byzantine = scenario.mode === 'byzantine' ? keys : undefined
  // The simulated network finds the members itself, so any address will do.
  const peers = scenario.hasPeers ? ['10.0.0.1:7470'] : undefined
  return { ...joinOptionsOf(scenario, rank), byzantine, peers, logger: QUIET }
}

function simulationOf(scenario: LinkScenario, { seed, path }: SimulatedLinkOptions): Simulation {
  const { members, mbit, slowdown, multicastSlowdown, queueKiB, sendQueueKiB, roundTripMs } = scenario
  const ratesOf = (bytesPerMs: number): { bytesPerMs: number; multicastBytesPerMs: number | undefined } => ({
    bytesPerMs,
    multicastBytesPerMs: multicastSlowdown > 1 ? bytesPerMs / multicastSlowdown : undefined,
  })
  const sim = new Simulation({
    seed,
    path,
    processors: scenario.processors,
    latencyMs: [roundTripMs / 2, roundTripMs / 2],
    receiveBufferBytes: 2 * 1_024 * scenario.bufferKiB,
    multicast: !scenario.hasPeers,
    links: { ...ratesOf(bytesPerMsOf(mbit)), queueBytes: 1_024 * queueKiB, sendQueueBytes: 1_024 * sendQueueKiB },
  })
  sim.shape(ratesOf(bytesPerMsOf(mbit / slowdown)), memberName(members - 1))
  return sim
}

/** Returns a function that joins the member of a rank to a group. */
function joinerOf(sim: Simulation, scenario: LinkScenario, { release, baseline }: SimulatedLinkOptions): Joiner {
  return async (groupName, rank, host) => {
    const build = (rank === scenario.members - 1 ? release : undefined) ?? baseline
    const group = await sim.start(groupName, optionsOf(scenario, rank), build?.openGroup ?? openGroup, memberName(host))
    // Without a listener, the views of the joins would wait for the application.
    return group.on('view', () => {})
  }
}
