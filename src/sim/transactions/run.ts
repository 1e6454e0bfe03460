import { PROTOCOLS } from '../../commit/decision.js'
import type { JoinOptions } from '../../runtime/join-options.js'
import { Congester, type CongestionOptions } from '../congestion.js'
import { SeededRandom } from '../random.js'
import { Simulation } from '../simulation.js'
import { traceLine, type Verdict, type Workload } from '../workload.js'
import { checkTransactions, TRANSACTION_CHECKERS } from './checkers.js'
import type { Event } from './history.js'
import { type Behaviour, Host, type Stage, settle } from './host.js'

/** A group without logs survives these, one at a time. */
const FAULTS = ['crash', 'crash of the caller', 'partition', 'pause', 'packet loss', 'close and reopen'] as const
const LOGGED_FAULTS = [...FAULTS, 'crash of several', 'crash of all', 'power cut of all'] as const
type Fault = (typeof LOGGED_FAULTS)[number]

const PREPARE_MS_MAX = 100

/** Members run transactions over resources that are slow, refuse and fail, while hosts and the network fail too. */
export function transactionsWorkload(options: CongestionOptions = {}): Workload {
  return { guarantees: Object.keys(TRANSACTION_CHECKERS), run: seed => new TransactionRun(seed, options).play() }
}

class TransactionRun {
  readonly #random: SeededRandom
  readonly #stage: Stage
  readonly #hosts: readonly Host[]
  readonly #congester: Congester
  readonly #faults: Fault[] = []

  constructor(seed: number, congestion: CongestionOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const names = [...random.pick(['abc', 'abc', 'abcd'])]
    const majority = (names.length >> 1) + 1
    const log = {
      dir: 'log',
      sync: random.pick(['always', 'interval', 'never'] as const),
      checkpointBytes: random.pick([undefined, 4_096]),
    }
    const join: JoinOptions = { expect: majority, quorumMin: majority, ...(random.chance(0.5) && { log }) }
    const options = { protocol: random.pick(PROTOCOLS), prepareMsMax: PREPARE_MS_MAX }
    this.#random = random
    this.#stage = { sim: new Simulation({ seed }), history: [], join, options }
    this.#hosts = names.map(name => new Host(name, this.#stage))
    this.#congester = new Congester(this.#stage.sim, names, congestion)
  }

  async play(): Promise<Verdict> {
    const { sim, history, join, options } = this.#stage
    const [first] = this.#hosts
    first.note({ type: 'note', text: JSON.stringify({ ...join, ...options }) })
    try {
      let rounds = this.#random.pick([1, 1, 1, 2]) + Number(this.#congester.isCongested)
      while ((await settle(sim, this.#hosts)) && rounds-- > 0)
        await this.#round(this.#congester.isCongested && rounds === 0)
      // A request of a crashed process may still be on its way to the resource.
      await sim.run(2 * PREPARE_MS_MAX)
    } catch (error) {
      first.note({ type: 'error', text: String((error as Error).stack) })
    }
    const lines = (): string[] =>
      history.map(({ atMs, host, ...rest }) => traceLine(atMs, host, Object.values(rest).join(' ')))
    return { seed: sim.seed, hash: sim.hash, violations: checkTransactions(history), figures: this.#figures(), lines }
  }

  /** Several transactions, and a fault soon after one of their steps. Congestion can exclude members, so only groups with logs get both. */
  async #round(isCongested: boolean): Promise<void> {
    const random = this.#random
    const { sim, history, join } = this.#stage
    const caller = random.pick(this.#hosts)
    if (isCongested) this.#congester.strike(text => caller.note({ type: 'note', text: `FAULT ${text}` }))
    for (let i = random.pick([1, 3, 6]); i > 0; i--) this.#call(random.chance(0.7) ? caller : random.pick(this.#hosts))
    const step = history.length + random.below(16)
    for (let i = 0; i < 200 && history.length < step; i++) await sim.run(0.2)
    await sim.run(random.pick([0, 0, 0.3, 1]))
    const durationMs = random.pick([5, 100, 900, 900])
    if (join.log || !isCongested) this.#inflict(random.pick(join.log ? LOGGED_FAULTS : FAULTS), caller, durationMs)
    for (let i = 0; i < 2; i++) {
      this.#call(random.pick(this.#hosts))
      await sim.run(durationMs / 2)
    }
    sim.heal()
  }

  #call(caller: Host): void {
    const random = this.#random
    const certain = random.pick(this.#hosts)
    const behaviour = (): Behaviour => ({
      prepareMs: random.chance(0.04) ? 2 * PREPARE_MS_MAX : random.pick([0, 0, 1, 5]),
      finishMs: random.pick([0, 0, 1, 10]),
      fault: random.chance(0.1) ? random.pick(['refuses', 'hangs', 'fails once'] as const) : undefined,
    })
    const participants = this.#hosts.filter(host => host === certain || random.chance(0.7))
    const cancelMs = random.chance(0.15) ? random.between(0, 8) : undefined
    caller.call(Object.fromEntries(participants.map(({ name }) => [name, behaviour()])), cancelMs)
  }

  #inflict(fault: Fault, caller: Host, durationMs: number): void {
    const random = this.#random
    const { sim } = this.#stage
    const victim = fault === 'crash of the caller' ? caller : random.pick(this.#hosts)
    this.#faults.push(fault)
    victim.note({ type: 'note', text: `FAULT ${fault}` })
    if (fault === 'partition') sim.partition([victim.name])
    else if (fault === 'pause') sim.pause(victim.name, durationMs)
    else if (fault === 'packet loss') sim.impair({ loss: 0.1 })
    else if (fault === 'close and reopen') victim.reopen()
    else {
      const share = fault.endsWith('of all') ? 1 : fault === 'crash of several' ? 0.5 : 0
      for (const host of this.#hosts)
        if (host === victim || random.chance(share))
          host.crash({ losesPower: fault === 'power cut of all' || random.chance(0.3) })
    }
  }

  #figures(): Record<string, number> {
    const { history, join, options } = this.#stage
    const count = (test: (event: Event) => boolean): number => history.filter(test).length
    const notes = (start: string): number => count(event => event.type === 'note' && event.text.startsWith(start))
    return Object.fromEntries([
      ['runs with logs', Number(join.log !== undefined)],
      ...PROTOCOLS.map(protocol => [`runs with ${protocol}`, Number(protocol === options.protocol)]),
      ...['committed', 'aborted', 'not begun', 'unknown'].map(result => [
        `calls: ${result}`,
        count(event => event.type === 'return' && event.result === result),
      ]),
      ['calls of separated members', notes('asks')],
      ['reports of blocking', notes('blocked')],
      ...LOGGED_FAULTS.map(kind => [`fault: ${kind}`, this.#faults.filter(fault => fault === kind).length]),
      ...Object.entries(this.#congester.figures),
    ])
  }
}
