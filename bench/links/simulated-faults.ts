import { SeededRandom } from '../../src/sim/random.js'
import type { Simulation } from '../../src/sim/simulation.js'
import { memberName, ranksBelow } from './application.js'
import { bytesPerMsOf, LATER_MS, type LinkScenario, PAUSE_INTERVAL_MS, policerBytesOf } from './scenario.js'

/** The packets that an access point has held arrive within this time after its beacon. */
const DOZE_STEP_MS = 2

const lastOf = ({ members }: LinkScenario): string => memberName(members - 1)

/** Begins the faults of a scenario, or schedules them. Call it when the senders start. */
export function disturb(sim: Simulation, scenario: LinkScenario): void {
  const { loss, burstPackets, multicastLoss, hasTcp, jitterMs, policerMbit, dozeMs, pauseMs } = scenario
  const last = lastOf(scenario)
  const fromMs = sim.nowMs + scenario.warmUpMs
  const untilMs = fromMs + scenario.measureMs
  sim.shape({ loss, burstPackets, multicastLoss })
  if (hasTcp) sim.compete(last)
  if (jitterMs) sim.impair({ delayMs: [0, jitterMs] })
  if (policerMbit)
    sim.shape({ policerBytesPerMs: bytesPerMsOf(policerMbit), policerBurstBytes: policerBytesOf(scenario) }, last)
  if (dozeMs) doze(sim, last, dozeMs)
  if (pauseMs) for (let ms = fromMs; ms < untilMs; ms += PAUSE_INTERVAL_MS) sim.at(ms, () => sim.pause(last, pauseMs))
  if (scenario.hasDeath) sim.at(fromMs, () => sim.crash(last, { isSilent: true }))
  if (scenario.becomesFar === 'rerouted') sim.at(sim.nowMs + LATER_MS, () => distance(sim, scenario))
  if (scenario.stallMsMax > 0) stallAll(sim, scenario, fromMs, untilMs)
}

/** Adds `farMs` to the round trip of the last member. */
export function distance(sim: Simulation, scenario: LinkScenario): void {
  if (!scenario.farMs) return
  const ms = scenario.farMs / 2
  for (const scope of [{ to: lastOf(scenario) }, { from: lastOf(scenario) }]) sim.impair({ delayMs: [ms, ms] }, scope)
}

function doze(sim: Simulation, name: string, beaconMs: number): void {
  const ms = beaconMs - (sim.nowMs % beaconMs)
  const end = sim.impair({ delayMs: [ms, ms] }, { to: name })
  sim.at(sim.nowMs + Math.min(DOZE_STEP_MS, beaconMs), () => {
    end()
    doze(sim, name, beaconMs)
  })
}

function stallAll(sim: Simulation, scenario: LinkScenario, fromMs: number, untilMs: number): void {
  const { members, stallMsMax, stallShare, hasDeath, becomesFar } = scenario
  const random = new SeededRandom(sim.seed).fork().fork()
  const stall = (name: string): void => {
    if (sim.nowMs >= (hasDeath && name === lastOf(scenario) ? fromMs : untilMs)) return
    const ms = random.between(0, stallMsMax)
    sim.pause(name, ms)
    sim.at(sim.nowMs + ms + random.between(0, stallMsMax / stallShare - stallMsMax), () => stall(name))
  }
  for (const rank of ranksBelow(becomesFar === 'joining' ? members - 1 : members)) stall(memberName(rank))
}
