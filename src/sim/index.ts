/**
 * `tutti/sim`: a simulator for tests of applications. It runs the Group, driver and engine of production on a network and
 * a clock that are simulated from a seed. The checkers find violations in any trace, simulated or recorded.
 */
export { type ByzantineWorkloadOptions, byzantineWorkload } from './byzantine/run.js'
export { type CallsOptions, callsWorkload } from './calls/run.js'
export { type Campaign, messageWorkload, replayOf, runCampaign } from './campaign.js'
export { type Checker, checkers, checkTrace, type Violation } from './checkers/index.js'
export type { CutOptions, Impairment, Scope } from './conditions.js'
export { FAULT_KINDS, type Fault, type FaultKind, LARGE_GROUP_FAULT_KINDS } from './faults.js'
export { FIGURES, type Figures } from './figures.js'
export { ORDERS } from './order-mix.js'
export { SeededRandom } from './random.js'
export { type RecoveryOptions, recoveryWorkload } from './recovery/run.js'
export { loadRelease, type Release } from './release.js'
export { type Run, runSchedule } from './run.js'
export { type Schedule, type ScheduleOptions, scheduleOf } from './schedule.js'
export { SimDisk, type SimDiskOptions } from './sim-disk.js'
export { Simulation, type SimulationOptions } from './simulation.js'
export type { StateOptions } from './state/plan.js'
export { stateWorkload } from './state/run.js'
export { type Payload, parseTrace, type TraceLine, traceText } from './trace.js'
export { transactionsWorkload } from './transactions/run.js'
export { runWorkload, type Verdict, type Verdicts, type Workload } from './workload.js'
