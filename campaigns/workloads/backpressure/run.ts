import { SeededRandom } from '../../../src/sim/random.js'
import { SimCluster } from '../../cluster/cluster.js'
import type { ClusterOptions } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { type BackpressureStage, Shop } from './application.js'
import { readAheadBytes, unreadBytesMax } from './bounds.js'
import { BACKPRESSURE_CHECKERS, checkBackpressure } from './checkers.js'
import { type ApiCall, type BackpressureHistory, pathOf } from './history.js'
import { Operations } from './operations.js'
import { type BacklogStep, type Flood, PROTOCOL_CALLS, planOf } from './plan.js'

const LATENCY_MS_MAX = 2_000
const CONGESTION_MS = 500
/** How much longer congestion, and the recovery from it, may make a call take. */
const CONGESTION_DELAY_MS = 2_000
/** With `confirm: 'majority'`, the failure timeout would otherwise exclude the slow readers. */
const PATIENT = { afterMs: 3_600_000, then: 'exclude' } as const
const SETTLING_MS_MAX = 60_000
/** More than the packets of a sender's ring, so that no fixed reserve suffices. */
const MARATHON_CALLS = 2_200

/**
 * A workload in which members use locks, maps, calls and transactions, and join and leave, while slow readers keep
 * other members' windows closed.
 */
export function backpressureWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(BACKPRESSURE_CHECKERS)
  return clusterWorkload(options, { name: 'backpressure', guarantees, hasDrills: false, Run: BackpressureRun })
}

class BackpressureRun {
  readonly #stage: BackpressureStage
  readonly #cluster: SimCluster<Shop>
  readonly #relief = Promise.withResolvers<void>()
  /** The joiners that restore the state only once the readers read. */
  readonly #slowJoiners = new Set<string>()
  /** The members that make calls. */
  readonly #callers = new Set<Shop>()
  #isRelieved = false
  #joiners = 0
  #members: number
  #membersMax: number
  #backloggedSteps = 0

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const plan = planOf(random, options)
    const { starters, limits, votersMax, loss } = plan
    this.#cluster = new SimCluster(
      seed,
      { ...options, votersMax, logs: plan.hasLogs },
      {
        group: 'shop',
        hosts: starters,
        network: { loss },
        run: process => new Shop(process, this.#stage, this.#slowJoiners.has(process.host)),
      },
    )
    const { sim, isCongested } = this.#cluster
    const history: BackpressureHistory = {
      latencyMsMax: LATENCY_MS_MAX + (isCongested ? CONGESTION_DELAY_MS : 0),
      readAheadBytes: readAheadBytes(plan),
      operations: [],
      messages: [],
      writes: [],
      tenures: [],
      receptions: [],
      errors: [],
    }
    // No member fails, and neither loss nor congestion may exclude one.
    const failureTimeoutMs = isCongested || loss > 0 ? 3_000 : undefined
    const join = { limits, failureTimeoutMs, ...(options.confirm === 'majority' && { slowMember: PATIENT }) }
    const operations = new Operations(this.#cluster, history, limits.waitingSendsMax)
    this.#stage = { sim, random, plan, join, history, operations, relief: this.#relief.promise }
    this.#members = this.#membersMax = starters.length
  }

  play(): Promise<Verdict> {
    const { plan, history } = this.#stage
    this.#cluster.note(JSON.stringify(plan))
    return this.#cluster.verdict(this.#schedule(), () => {
      for (const reception of history.receptions)
        reception.unreadBytesMax = unreadBytesMax(plan, reception.member, this.#membersMax)
      const violations = checkBackpressure(history)
      return { violations, figures: this.#figures() }
    })
  }

  async #schedule(): Promise<void> {
    await this.#found()
    const { sim, plan } = this.#stage
    const noteEnd = sim.faults.begin('workload', `slow readers at ${plan.readers.map(({ name }) => name).join(' ')}`)
    await this.#holdBack()
    noteEnd()
    await this.#settle()
  }

  async #found(): Promise<void> {
    const { sim, plan } = this.#stage
    const [first, ...others] = plan.starters
    const founding = this.#start(first).started
    // With `servers`, the first one cannot join alone.
    if (this.#cluster.options.servers === undefined)
      await sim.runUntil(() => this.#stage.history.operations[0].endMs !== undefined)
    await sim.until(Promise.all([founding, ...others.map(name => this.#start(name).started)]))
    // Let the read-ahead that these calls have started come to an end.
    await sim.run(200)
    for (const starter of this.#cluster.applications)
      if (!plan.passive.includes(starter.name)) this.#callers.add(starter)
  }

  /** Runs the steps. The readers keep stalling until each call that need not wait for them has ended or is late. */
  async #holdBack(): Promise<void> {
    const { sim, random, plan, operations, history } = this.#stage
    const congestedAt = random.below(plan.steps.length)
    for (const flood of plan.floods) {
      this.#overfill(flood)
      void this.#flood(flood)
    }
    await sim.run(random.pick([0, 20, 150]))
    for (const [at, step] of plan.steps.entries()) {
      if (plan.floods.some(({ from, to }) => operations.backlog(pathOf(from, to)) > 0)) this.#backloggedSteps++
      for (const flood of plan.floods) this.#overfill(flood)
      if (at === congestedAt) this.#congest()
      this.#cluster.note(`step: ${step}`)
      await this.#take(step)
      for (let sinceMs = operations.unhinderedSinceMs; sinceMs !== undefined; sinceMs = operations.unhinderedSinceMs) {
        if (sim.nowMs - sinceMs > history.latencyMsMax) return
        await sim.run(10)
      }
    }
  }

  /** Keeps the sender's queue filled until the readers read, or until it has sent all its messages. */
  async #flood(flood: Flood): Promise<void> {
    const { sim, random, operations } = this.#stage
    const sender = this.#member(flood.from)
    for (let left = flood.messages; left > 0 && !this.#isRelieved; await sim.sleep(random.pick([1, 5, 20]))) {
      const missing = flood.depth - operations.backlog(pathOf(flood.from, flood.to))
      for (let i = 0; i < missing; i++, left--) void sender.send(flood)
    }
  }

  /** Overflows a small queue. The release of the lock, and the writes before it, come after the backlog. */
  #overfill(flood: Flood): void {
    const sender = this.#member(flood.from)
    if (this.#stage.random.chance(0.3)) void sender.call('import')
    for (let i = 0; i < 2; i++) void sender.send(flood)
  }

  #congest(): void {
    const { sim } = this.#stage
    this.#cluster.congest()
    sim.at(sim.nowMs + CONGESTION_MS, () => this.#cluster.heal())
  }

  async #take(step: BacklogStep): Promise<void> {
    const { sim, random, plan } = this.#stage
    // The longest pause outlasts the time limit of the read-ahead.
    if (step === 'pause') return sim.run(random.pick([200, 200, 1_000, 6_000]))
    if (step === 'marathon') return void this.#marathon()
    if (step === 'visit') void this.#visit()
    else if (step === 'join') void this.#join(true).then(joiner => joiner && this.#callers.add(joiner))
    else if (step === 'leave') {
      const leaver = this.#member(plan.leaver!)
      this.#callers.delete(leaver)
      void leaver.leave().then(() => this.#members--)
    }
    // Some of these calls meet the view change.
    for (let i = step === 'calls' ? 8 : 3; i > 0; i--) {
      const caller = random.pick([...this.#callers])
      if (random.chance(0.2)) caller.offer(plan.floods[0].stream, 100)
      const kind = random.pick(PROTOCOL_CALLS)
      // An import could still wait when its member leaves.
      if (caller.name === plan.leaver) void caller.call('write')
      else for (let n = kind === 'write' ? random.pick([1, 5]) : 1; n > 0; n--) void caller.call(kind)
      await sim.run(random.pick([0, 0.5, 2, 20]))
    }
  }

  async #join(restoresSlowly: boolean): Promise<Shop | undefined> {
    const name = `j${++this.#joiners}`
    if (restoresSlowly) this.#slowJoiners.add(name)
    this.#cluster.startFurther(name)
    const joiner = this.#member(name)
    this.#membersMax = Math.max(this.#membersMax, ++this.#members)
    return (await joiner.started) ? joiner : undefined
  }

  async #visit(): Promise<void> {
    const { random, plan } = this.#stage
    const visitor = await this.#join(false)
    if (visitor === undefined) return
    await visitor.call(random.pick(PROTOCOL_CALLS.filter(kind => kind !== 'import' && kind !== 'lock')))
    visitor.offer(plan.floods[0].stream, plan.limits.windowBytesMax)
    await visitor.leave()
    this.#members--
  }

  /**
   * One call after another, so that each vote and each write takes a packet. They follow a message that stays unread.
   */
  async #marathon(): Promise<void> {
    const { random, plan } = this.#stage
    const isCalm = ({ name }: Shop): boolean => plan.floods.every(({ from }) => from !== name)
    const caller = [...this.#callers].find(caller => isCalm(caller) && caller.name !== plan.leaver)
    if (caller === undefined) return
    const kind = random.pick(['transaction', 'transaction', 'write'] as const)
    caller.offer(plan.floods[0].stream, 100)
    for (let i = 0; i < MARATHON_CALLS; i++) if ((await caller.call(kind)).failure) return
  }

  async #settle(): Promise<void> {
    const { sim, plan, operations, history } = this.#stage
    for (const reception of history.receptions)
      if (plan.readers.every(({ name, style }) => style !== 'loop' || name === reception.member))
        reception.soleSinceMs = sim.nowMs
    this.#isRelieved = true
    this.#relief.resolve()
    const isRead = (): boolean =>
      history.receptions.every(({ member, isPermanent, reads }) => {
        const due = history.messages.filter(({ to = member, acceptedMs }) => to === member && acceptedMs !== undefined)
        return !isPermanent || reads.length >= due.length
      })
    const isApplied = (): boolean =>
      history.receptions.every(({ isPermanent, applied }) => {
        const ids = new Set(applied)
        return !isPermanent || history.writes.every(({ isConfirmed }, id) => !isConfirmed || ids.has(id))
      })
    const finish = async (): Promise<void> => {
      const endMs = sim.nowMs + SETTLING_MS_MAX
      do await sim.run(100)
      while (sim.nowMs < endMs && !(operations.areSettled && isRead() && isApplied()))
    }
    await finish()
    // Every lock is free again, and its next holder has the last writes.
    for (const caller of this.#callers) for (const kind of ['import', 'lock'] as const) void caller.call(kind)
    await finish()
    await sim.run(300)
  }

  #start(name: string): Shop {
    this.#cluster.start([name])
    return this.#member(name)
  }

  #member(name: string): Shop {
    return this.#cluster.application(name)!
  }

  #figures(): Record<string, number> {
    const { plan, history } = this.#stage
    const count = (test: (operation: ApiCall) => unknown): number => history.operations.filter(test).length
    const failures = (code: string): number => count(({ failure }) => failure?.codes.includes(code))
    return {
      'runs with logs': Number(plan.hasLogs),
      'runs with followers': Number(plan.votersMax !== undefined),
      marathons: Number(plan.steps.includes('marathon')),
      steps: plan.steps.length,
      'steps during a backlog': this.#backloggedSteps,
      joins: this.#joiners,
      sends: count(({ kind }) => kind === 'send'),
      'calls with a time limit': count(({ isBehindBacklog }) => !isBehindBacklog),
      'calls behind a backlog': count(({ kind, isBehindBacklog }) => kind !== 'send' && isBehindBacklog),
      'calls in reading loops': count(({ isInLoop }) => isInLoop),
      'refused by a full queue': failures('ERR_TUTTI_OVERFLOW'),
      'beyond the read-ahead': failures('ERR_TUTTI_UNREAD'),
    }
  }
}
