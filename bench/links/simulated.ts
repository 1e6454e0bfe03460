import { pino } from 'pino'
import type { Group } from '../../src/group/group.js'
import { openGroup } from '../../src/group/open-group.js'
import { SeededRandom } from '../../src/sim/random.js'
import type { Release } from '../../src/sim/release.js'
import { Simulation, type SimulationOptions } from '../../src/sim/simulation.js'
import { warnOfUnknownOptions } from '../../src/unknown-options.js'
import { joinOptionsOf, LinkApplication, type LinkClock, memberName } from './application.js'
import { figuresOf, type LinkFigures } from './figures.js'
import { bytesPerMsOf, type LinkScenario } from './scenarios.js'

export interface SimulatedLinkOptions {
  /** Default: 1. */
  readonly seed?: number | undefined
  /** As in `SimulationOptions`. */
  readonly path?: SimulationOptions['path']
  /** Another build, from `loadRelease`, which the last member runs. */
  readonly release?: Pick<Release, 'openGroup'> | undefined
}

/** Lets the traffic of the joins die down. */
const SETTLE_MS = 2_000
const QUIET = pino({ enabled: false }, { write() {} })

/** Runs one scenario in the simulator. The figures depend on the seed, and not on the machine. */
export async function simulateLinks(scenario: LinkScenario, options: SimulatedLinkOptions = {}): Promise<LinkFigures> {
  warnOfUnknownOptions('simulateLinks', options, new Set(['seed', 'path', 'release']))
  const names = Array.from({ length: scenario.members }, (_, rank) => memberName(rank))
  const sim = simulationOf(scenario, options)
  const groups = await sim.until(Promise.all(names.map((_, rank) => join(sim, scenario, names, rank, options))))
  await sim.run(SETTLE_MS)

  disturb(sim, scenario, names)
  const clock: LinkClock = { now: () => sim.nowMs, after: (ms, act) => sim.at(sim.nowMs + ms, act) }
  const applications = groups.map((group, rank) => new LinkApplication(group, scenario, rank, clock, sim.nowMs))
  await sim.run(scenario.warmUpMs)
  const before = { ...sim.traffic }
  await sim.run(scenario.measureMs)

  const readings = applications.map(application => application.stop())
  const { wireBytes, tcpBytes } = sim.traffic
  for (const name of names) sim.crash(name)
  return figuresOf(scenario, {
    readings,
    wireBytes: wireBytes - before.wireBytes,
    tcpBytes: tcpBytes - before.tcpBytes,
  })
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
    latencyMs: [roundTripMs / 2, roundTripMs / 2],
    receiveBufferBytes: 2 * 1_024 * scenario.bufferKiB,
    multicast: !scenario.hasPeers,
    links: { ...ratesOf(bytesPerMsOf(mbit)), queueBytes: 1_024 * queueKiB, sendQueueBytes: 1_024 * sendQueueKiB },
  })
  sim.shape(ratesOf(bytesPerMsOf(mbit / slowdown)), memberName(members - 1))
  return sim
}

async function join(
  sim: Simulation,
  scenario: LinkScenario,
  names: readonly string[],
  rank: number,
  { release }: SimulatedLinkOptions,
): Promise<Group> {
  // In the simulator, any text stands for a pair of keys.
  const keys = { key: names[rank], members: Object.fromEntries(names.map(name => [name, name])) }
  const byzantine = scenario.mode === 'byzantine' ? keys : undefined
  const open = release !== undefined && rank === names.length - 1 ? release.openGroup : openGroup
  const group = await sim.start('links', { ...joinOptionsOf(scenario, rank), byzantine, logger: QUIET }, open)
  // Without a listener, the views of the joins would wait for the application.
  return group.on('view', () => {})
}

/** Begins the loss, the TCP flow and the stalls. */
function disturb(sim: Simulation, scenario: LinkScenario, names: readonly string[]): void {
  const { loss, burstPackets, multicastLoss, hasTcp, stallMsMax, stallShare } = scenario
  sim.shape({ loss, burstPackets, multicastLoss })
  if (hasTcp) sim.compete(names.at(-1)!)
  if (stallMsMax === 0) return
  const random = new SeededRandom(sim.seed).fork().fork()
  const endMs = sim.nowMs + scenario.warmUpMs + scenario.measureMs
  const stall = (name: string): void => {
    if (sim.nowMs >= endMs) return
    const ms = random.between(0, stallMsMax)
    sim.pause(name, ms)
    sim.at(sim.nowMs + ms + random.between(0, stallMsMax / stallShare - stallMsMax), () => stall(name))
  }
  for (const name of names) stall(name)
}
