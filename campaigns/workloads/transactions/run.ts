import { PROTOCOLS, type Protocol } from '../../../src/protocol/commit/decision.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { FaultInjector } from '../../cluster/faults.js'
import { MOVES_WITH_NEW_HOSTS } from '../../cluster/moves.js'
import { type ClusterOptions, majorityOf, namesOf, sizeOf } from '../../cluster/options.js'
import { clusterWorkload } from '../../cluster/workload.js'
import { ORDERS } from '../../order-mix.js'
import type { Verdict, Workload } from '../../workload.js'
import { Bank } from './bank.js'
import { checkTransactions, TRANSACTION_CHECKERS } from './checkers.js'
import type { Event } from './history.js'
import type { Behaviour, ResourceHost } from './host.js'

const PREPARE_MS_MAX = 100

/**
 * A workload in which members run transactions over resources that are slow, refuse and fail, while hosts and the
 * network fail too.
 */
export function transactionsWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(TRANSACTION_CHECKERS)
  return clusterWorkload(options, { name: 'transactions', guarantees, Run: TransactionRun })
}

class TransactionRun {
  readonly #random: SeededRandom
  readonly #bank: Bank
  readonly #join: JoinOptions
  readonly #protocol: Protocol
  readonly #hosts: readonly ResourceHost[]
  readonly #faults: FaultInjector<'close and reopen'>

  constructor(seed: number, deployment: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const names = namesOf(sizeOf(deployment, random, [3, 3, 4]))
    const majority = majorityOf(names.length)
    const log = {
      dir: 'log',
      sync: random.pick(['always', 'interval', 'never'] as const),
      checkpointBytes: random.pick([undefined, 4_096]),
    }
    const quorumMin = majorityOf(deployment.votersMax ?? names.length)
    const join = { expect: majority, quorumMin, ...((deployment.logs ?? random.chance(0.5)) && { log }) }
    const protocol = random.pick(PROTOCOLS)
    this.#random = random
    this.#join = join
    this.#protocol = protocol
    this.#bank = new Bank(seed, deployment, { names, join, options: { protocol, prepareMsMax: PREPARE_MS_MAX } })
    this.#hosts = this.#bank.hosts
    this.#faults = new FaultInjector(this.#bank.cluster, random, {
      durationsMs: [5, 100, 900, 900],
      // `round` chooses the moment.
      leadsMs: [],
      work: ms => this.#work(ms),
      own: { 'close and reopen': { weight: 4, inflict: host => this.#bank.cluster.application(host)?.reopen() } },
      exemptions: () => [{ faults: MOVES_WITH_NEW_HOSTS, because: 'each resource belongs to its host' }],
    })
  }

  play(): Promise<Verdict> {
    const { history, cluster } = this.#bank
    return cluster.verdict(this.#schedule(), () => {
      const warnings = cluster.losses.reports
        .filter(({ code }) => code === 'TUTTI_POSSIBLE_LOSS')
        .map(({ process, atMs }): Event => ({ type: 'possible loss', host: process, atMs }))
      return { violations: checkTransactions([...history, ...warnings]), figures: this.#figures() }
    })
  }

  async #schedule(): Promise<void> {
    const { sim, isCongested } = this.#bank.cluster
    this.#bank.cluster.note(JSON.stringify({ ...this.#join, protocol: this.#protocol }))
    let rounds = this.#random.pick([1, 1, 1, 2]) + Number(isCongested)
    while ((await this.#bank.settle()) && rounds-- > 0) await this.#round(isCongested && rounds === 0)
    await this.#faults.drill()
    await this.#bank.settle()
    // A request of a crashed process may still be on its way to the resource.
    await sim.run(2 * PREPARE_MS_MAX)
  }

  /**
   * Several transactions, and a fault soon after one of their steps. Congestion can exclude members, so only groups
   * with logs get both.
   */
  async #round(isCongested: boolean): Promise<void> {
    const random = this.#random
    const { history, cluster } = this.#bank
    const { sim } = cluster
    const hasLogs = this.#join.log !== undefined
    const caller = random.pick(this.#hosts)
    if (isCongested) cluster.congest()
    for (let i = random.pick([1, 3, 6]); i > 0; i--) this.#call(random.chance(0.7) ? caller : random.pick(this.#hosts))
    const step = history.length + random.below(16)
    for (let i = 0; i < 200 && history.length < step; i++) await sim.run(0.2)
    await sim.run(random.pick([0, 0, 0.3, 1]))
    const victim = random.chance(0.4) ? caller : random.pick(this.#hosts)
    if (hasLogs || !isCongested) await this.#faults.inflict(this.#faults.draw(), victim.name)
    await this.#work(random.pick([5, 100, 900]))
    cluster.heal()
  }

  #work(ms: number): Promise<void> {
    return this.#bank.cluster.work(this.#random, ms, 2, () => this.#call(this.#random.pick(this.#hosts)))
  }

  #call(caller: ResourceHost): void {
    const random = this.#random
    const certain = random.pick(this.#hosts)
    const behaviour = (): Behaviour => ({
      prepareMs: random.chance(0.04) ? 2 * PREPARE_MS_MAX : random.pick([0, 0, 1, 5]),
      finishMs: random.pick([0, 0, 1, 10]),
      fault: random.chance(0.1) ? random.pick(['refuses', 'hangs', 'fails once'] as const) : undefined,
    })
    const participants = this.#hosts.filter(host => host === certain || random.chance(0.7))
    const cancelMs = random.chance(0.15) ? random.between(0, 8) : undefined
    certain.send(random.pick(ORDERS))
    caller.call(Object.fromEntries(participants.map(({ name }) => [name, behaviour()])), cancelMs)
  }

  #figures(): Record<string, number> {
    const { history } = this.#bank
    const count = (test: (event: Event) => boolean): number => history.filter(test).length
    const notes = (start: string): number => count(event => event.type === 'note' && event.text.startsWith(start))
    return Object.fromEntries([
      ['runs with logs', Number(this.#join.log !== undefined)],
      ...PROTOCOLS.map(protocol => [`runs with ${protocol}`, Number(protocol === this.#protocol)]),
      ...['committed', 'aborted', 'not begun', 'unknown'].map(result => [
        `calls: ${result}`,
        count(event => event.type === 'return' && event.result === result),
      ]),
      ['reports of a lost outcome', count(({ type }) => type === 'lost')],
      ['calls of separated members', notes('asks')],
      ['reports of blocking', notes('blocked')],
    ])
  }
}
