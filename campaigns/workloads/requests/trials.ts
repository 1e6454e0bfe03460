import type { TopicBus } from '../../../src/recipes/bus.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { PlannedRequest, RequestsApplication } from './application.js'
import type { Trial } from './history.js'

const TOPIC = 'trial'
const WORK_MS = 40
const JOB: PlannedRequest['job'] = { workMs: WORK_MS, throws: false, heedsSignal: false, nests: false, padding: '' }
/** The limit of open requests or of running handlers in the overload. It is low, so that few requests are needed. */
const PLACES = 2
const OVERLOAD = 1.25
const OVERLOAD_MS = 1_600

/** Lets one caller run each `Trial` in a cluster that has settled. */
export async function runTrials(cluster: SimCluster<RequestsApplication>, random: SeededRandom): Promise<void> {
  const workers = cluster.applications
  const caller = random.pick(workers)

  /** Each trial has a bus of its own, so that the caller remembers nothing of the earlier ones. */
  async function run(kind: Trial['kind'], limits: Limits, ms: number, count: number, plan: () => Asked): Promise<void> {
    const bus: TopicBus = workers.map(worker => worker.serve(kind, TOPIC, ...limits))[workers.indexOf(caller)]
    const calls: Promise<void>[] = []
    await cluster.sim.run(50)
    const noteEnd = cluster.sim.faults.begin('workload', `${kind}, with the caller ${caller.process.id}`)
    await cluster.work(random, ms, count, () => {
      const asked = plan()
      const trial: Trial = { kind, responders: workers.length, workMs: asked.job.workMs }
      calls.push(caller.request({ topic: TOPIC, isCalm: false, trial, ...asked }, bus))
    })
    await cluster.sim.until(Promise.all(calls))
    noteEnd()
  }

  const count = Math.round((OVERLOAD * workers.length * PLACES * OVERLOAD_MS) / WORK_MS)
  const limits: Limits = random.chance(0.5) ? [256, PLACES] : [PLACES]
  await run('overload', limits, OVERLOAD_MS, count, () => ({ job: JOB, timeoutMs: 200 }))

  const job = { ...JOB, brokenAt: random.pick(workers).process.id }
  if (workers.length > 1) await run('broken worker', [256], 200, 30 * workers.length, () => ({ job, timeoutMs: 1_500 }))

  const waits = { ...JOB, workMs: 1_000, heedsSignal: true }
  await run('cancellation', [256], 20, 8, () => ({
    job: waits,
    timeoutMs: 200,
    abortAfterMs: random.pick([0.1, 20, 400]),
  }))
  await cluster.sim.run(waits.workMs)
}

type Asked = Pick<PlannedRequest, 'job' | 'timeoutMs' | 'abortAfterMs'>
type Limits = readonly [openRequestsMax: number, runningMax?: number]
