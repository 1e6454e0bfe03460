/**
 * `tutti/sim`: a deterministic simulator for testing applications. It runs the production code on a network and a clock
 * that are simulated from a seed. Its checkers find violations in any trace, simulated or recorded.
 */

import { checkNodeVersion } from '../base/node-version.js'

checkNodeVersion()

export { type Checker, checkers, checkTrace, type Violation } from './checkers/index.js'
export type { CutOptions, Impairment, Scope } from './conditions.js'
export type { Processors } from './cores.js'
export { SeededRandom } from './random.js'
export { SimDisk, type SimDiskOptions } from './sim-disk.js'
export { Simulation, type SimulationOptions } from './simulation.js'
export type { Link } from './switch/links.js'
export { type Payload, parseTrace, type TraceLine, traceText } from './trace.js'
