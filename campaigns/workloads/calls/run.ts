import type { TuttiError } from '../../../src/base/errors.js'
import type { GroupState, Member } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector, offerAt } from '../../cluster/faults.js'
import { MOVES_WITH_NEW_HOSTS } from '../../cluster/moves.js'
import { type ClusterOptions, namesOf } from '../../cluster/options.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { CALL_CHECKERS, type CallRecord, checkCalls } from './checkers.js'
import { ForkTracker } from './forks.js'

export interface CallsOptions extends ClusterOptions {
  /** Runs a negative control: k + 1 of the 2k + 1 replicas are wrong, so `majority` must fail. */
  readonly tooManyWrong?: boolean
}

const CLIENT = 'client'

/** The application of a replica, or of the client. */
interface Caller extends Application {
  readonly process: HostProcess
  /** A digest of the messages that it has received. */
  state: number
  readonly calls: CallRecord[]
}

/** An incarnation of a replica in which `answer` has resolved. */
interface Registration {
  readonly replica: string
  readonly lineage: string
  readonly life: AbortSignal
}

/**
 * A workload in which 2k + 1 replicas answer calls, k of them with the same wrong answer, while processes and the
 * network fail.
 */
export function callsWorkload(options: CallsOptions = {}): Workload {
  if (options.servers === 2) throw new RangeError('the workload calls needs at least 3 servers, to outvote a wrong one')
  const guarantees = Object.keys(CALL_CHECKERS)
  return clusterWorkload(options, { name: 'calls', guarantees, ownOptions: ['tooManyWrong'], Run: CallsRun })
}

class CallsRun {
  readonly #sim: Simulation
  readonly #random: SeededRandom
  readonly #replicas: readonly string[]
  readonly #correct: string[]
  readonly #faults: FaultInjector<'crash of k' | 'new client'>
  readonly #cluster: SimCluster<Caller>
  /** How many replicas may crash together, so that a quorum remains. */
  readonly #crashesMax: number
  /** The replicas alone are the `servers`, so the client has neither a vote nor a log. */
  readonly #isClientGuest: boolean
  readonly #partition: 'majority' | 'continue'
  readonly #registrations: Registration[] = []
  /** By request, with the number of registrations before the call. */
  readonly #calls = new Map<string, { readonly record: CallRecord; readonly registered: number }>()

  constructor(seed: number, options: CallsOptions) {
    const { tooManyWrong, logs, votersMax, servers } = options
    const random = new SeededRandom(seed).fork().fork()
    const k = votersMax ? votersMax >> 1 : servers ? (servers - 1) >> 1 : random.pick([1, 1, 1, 2])
    this.#random = random
    this.#partition = logs ? 'majority' : random.pick(['majority', 'continue'])
    this.#replicas = namesOf(2 * k + 1)
    this.#crashesMax = Math.min(k, ((votersMax ?? Infinity) - 1) / 2)
    this.#isClientGuest = votersMax === undefined && servers === this.#replicas.length
    this.#cluster = new SimCluster(seed, options, {
      group: 'calls',
      errorsBreak: 'call-termination',
      hosts: [...this.#replicas, CLIENT],
      run: process => this.#run(process),
    })
    this.#sim = this.#cluster.sim
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [100, 900, 900],
      work: ms => this.#work(ms),
      own: {
        'crash of k': { weight: 6, inflict: () => this.#crash(this.#correct.slice(1, 1 + this.#crashesMax)) },
        'new client': { weight: 4, inflict: () => this.#crash([CLIENT]) },
      },
      exemptions: () => [{ faults: MOVES_WITH_NEW_HOSTS, because: 'at most k replicas may be wrong' }],
    })
    this.#correct = [...this.#replicas]
    while (this.#correct.length > (tooManyWrong ? k : k + 1))
      this.#correct.splice(random.below(this.#correct.length), 1)
  }

  play(): Promise<Verdict> {
    return this.#cluster.verdict(this.#schedule(), () => ({ violations: checkCalls(this.#history) }))
  }

  async #schedule(): Promise<void> {
    const sim = this.#sim
    for (const name of this.#replicas)
      if (!this.#correct.includes(name)) sim.faults.begin(`conduct ${name}`, `wrong answers of ${name}`)
    // Logs of groups that were founded apart never merge.
    if (this.#random.chance(0.2) && !this.#cluster.options.logs) await this.#foundApart()
    await this.#cluster.mustSettle()
    for (let left = this.#random.pick([1, 1, 1, 2]); left > 0; left--) await this.#round()
    if (this.#cluster.isCongested) await this.#congest()
    await this.#faults.drill()
    await sim.run(100)
    await this.#cluster.mustSettle()
    for (const application of this.#cluster.applications) this.#call(application, true)
    for (let ms = 0; ms < 5_000 && this.#history.some(isOpen); ms += 50) await sim.run(50)
  }

  get #history(): CallRecord[] {
    return [...this.#calls.values()].map(({ record }) => record)
  }

  /** Founds two groups, which merge when the network heals. */
  async #foundApart(): Promise<void> {
    this.#cluster.partition(this.#replicas.slice(1 + this.#random.below(2)))
    this.#cluster.start()
    await this.#work(700)
    this.#cluster.heal()
  }

  async #round(): Promise<void> {
    await this.#faults.inflict()
    this.#cluster.heal()
    await this.#cluster.mustSettle()
  }

  /**
   * Congests the network. No other fault strikes meanwhile, because congestion can exclude members, and together with a
   * crash that could lose the quorum for good.
   */
  async #congest(): Promise<void> {
    this.#cluster.congest()
    for (const ms of [10, 100, 800]) await this.#work(ms)
    this.#cluster.heal()
    await this.#cluster.mustSettle()
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.#random, ms, 4, () => {
      const { applications } = this.#cluster
      if (applications.length > 0) this.#act(this.#random.pick(applications))
    })
  }

  /** Makes a call between two changes of the state. */
  #act(application: Caller): void {
    const { group, isRunning, isLeaving } = application.process
    if (group === undefined || !isRunning || isLeaving) return
    offerAt(application.process, String(this.#random.below(1_000)))
    this.#call(application, false)
    offerAt(application.process, String(this.#random.below(1_000)))
  }

  #crash(hosts: readonly string[]): Promise<void> {
    for (const host of hosts) this.#cluster.crash([host], { isSilent: this.#random.chance(0.2) })
    return this.#work(100)
  }

  #run(process: HostProcess): Caller {
    const calls: CallRecord[] = []
    const onStopped = (): void => {
      for (const call of calls) if (isOpen(call) && !process.isLeaving) call.outcome = 'crashed'
    }
    const application = { process, state: 0, calls, onStopped }
    this.#join(application).catch(error => this.#cluster.timeline.onFailed(process.host, error))
    return application
  }

  async #join(application: Caller): Promise<void> {
    const name = application.process.host
    const state: GroupState = {
      snapshot: () => String(application.state),
      restore: async chunks => {
        await this.#sim.sleep(this.#random.pick([0, 30]))
        for await (const chunk of chunks) application.state = Number(String(chunk))
      },
    }
    const group = await application.process.join({
      state,
      order: 'total',
      partition: this.#partition,
      failureTimeoutMs: 400,
      // In a group with logs, the state comes only with a log.
      ...(name === CLIENT && this.#isClientGuest && { voter: false, log: undefined, state: undefined }),
    })
    group.on('reset', () => {
      application.state = 0
    })
    group.on('message', message => {
      application.state = (application.state * 31 + Number(message.text())) % 1_000_003
    })
    group.on('error', error => application.process.isRunning && this.#cluster.timeline.onFailed(name, error))
    group.on('excluded', () => this.#cluster.timeline.count(name, 'exclusions'))
    group.on('merged', (_, won) => won || this.#cluster.timeline.count(name, 'lost merges'))
    group.on('dissent', ({ from }) => this.#cluster.timeline.count(name, 'outvoted answers', from.name))
    // Make calls while members join and receive the state.
    group.on('view', (_, { joined }) => {
      if (joined.length === 0 || !this.#random.chance(0.4)) return
      this.#sim.sleep(this.#random.pick([0, 10])).then(() => group.signal.aborted || this.#act(application))
    })
    if (name !== CLIENT) this.#answer(application, group)
  }

  #answer(application: Caller, group: Group): void {
    const isCorrect = this.#correct.includes(group.self.name)
    // The wrong answers tend to arrive first.
    const delayMs = isCorrect ? this.#random.pick([0, 0, 3, 15]) : 0
    const forks = new ForkTracker(group, this.#sim.trace, this.#cluster.options.servers !== undefined)
    const answering = group.answer(request => {
      const { record, registered } = this.#calls.get(request.text())!
      const value = isCorrect ? record.correct : this.#random.chance(0.9) ? 'wrong' : null
      const state = delayMs === 0 ? String(application.state) : undefined
      if (record.executions.length === 0 && !record.isCalm) record.required = this.#present(group, registered)
      const step = this.#cluster.timeline.count(group.self.name, 'executions', `${record.request}: ${value}`)
      record.executions.push(forks.mark({ replica: idOf(group.self), step, value, state }))
      if (value === null) throw new Error('a faulty replica')
      return delayMs === 0 ? value : this.#sim.sleep(delayMs).then(() => value)
    })
    answering.then(
      () => this.#registrations.push({ replica: idOf(group.self), lineage: group.view.lineage, life: group.signal }),
      (error: TuttiError) => error.code === 'ERR_TUTTI_LEFT' || this.#cluster.timeline.onFailed(group.self.name, error),
    )
  }

  /** Returns the replicas of the first `registered` registrations that are still valid in this member's view. */
  #present({ view }: Group, registered: number): string[] {
    const members = view.members.map(idOf)
    return this.#registrations
      .slice(0, registered)
      .filter(({ replica, lineage, life }) => !life.aborted && lineage === view.lineage && members.includes(replica))
      .map(({ replica }) => replica)
  }

  async #call({ process, calls }: Caller, isCalm: boolean): Promise<void> {
    const group = process.group!
    const mode = isCalm ? 'majority' : this.#random.pick(['majority', 'majority', 'majority', 'first', 'all'] as const)
    const electorateMin =
      mode === 'majority' && (isCalm || this.#random.chance(0.4)) ? this.#replicas.length : undefined
    const request = `call ${this.#calls.size + 1}`
    const record: CallRecord = {
      request,
      mode,
      isCalm,
      caller: group.self.name,
      electorateMin,
      correct: `answer to ${request}`,
      executions: [],
      required: isCalm ? group.view.members.filter(({ name }) => name !== CLIENT).map(idOf) : [],
    }
    calls.push(record)
    this.#calls.set(request, { record, registered: this.#registrations.length })
    this.#cluster.timeline.count(record.caller, `calls: ${mode}`, request)
    try {
      const reply = await group.call(request, { answer: mode, electorateMin })
      record.outcome ??= 'resolved'
      if (!Array.isArray(reply)) {
        record.reply = { value: reply.text(), electorate: reply.electorate.map(idOf) }
        const { agreed, disagreed } = await reply.final
        record.tally = { agreed: agreed.map(idOf), disagreed: disagreed.map(idOf) }
      }
    } catch (error) {
      record.outcome = (error as TuttiError).code
    }
    this.#cluster.timeline.count(
      record.caller,
      `outcome: ${record.outcome}`,
      `${request} ${JSON.stringify(record.reply) ?? ''}`,
    )
  }
}

const idOf = ({ name, incarnation }: Member): string => `${name}/${incarnation}`

const isOpen = ({ outcome, reply, tally }: CallRecord): boolean =>
  outcome === undefined || (outcome === 'resolved' && reply !== undefined && tally === undefined)
