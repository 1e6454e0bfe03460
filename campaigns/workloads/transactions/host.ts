import type { TuttiError } from '../../../src/base/errors.js'
import type { Order } from '../../../src/base/types.js'
import type {
  Outcome,
  Participant,
  TransactionError,
  Transactions,
  TransactionsOptions,
} from '../../../src/recipes/transactions.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { CrashOptions, Simulation } from '../../../src/sim/simulation.js'
import { offerAt } from '../../cluster/faults.js'
import { describe } from '../../cluster/history.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import type { Event, TransactionsObservation } from './history.js'

/** How a resource treats its part. */
export interface Behaviour {
  /** Time until the request reaches the resource. It does so even if the process has crashed meanwhile. */
  readonly prepareMs?: number
  readonly finishMs?: number
  readonly fault?: 'refuses' | 'hangs' | 'fails once' | undefined
}

type Part = Behaviour & { readonly call: number }

export interface TransactionsStage {
  readonly sim: Simulation
  readonly timeline: Timeline
  readonly history: Event[]
  readonly join: JoinOptions
  readonly options: TransactionsOptions
}

/** What one process of a host holds. */
interface Session {
  readonly process: HostProcess
  transactions?: Transactions
  calls: number
}

const INJECTED = new Error('the resource is unavailable')
/** The same code also reports transactions with two outcomes, which no run may have. */
const LOSS_REPORT = /has lost the outcomes|has no record of/
const never = (): Promise<never> => new Promise(() => {})

/** A host with a resource that survives crashes, and a process that uses it through the public API. */
export class ResourceHost implements Application {
  readonly name: string
  #session: Session | undefined
  readonly #stage: TransactionsStage
  readonly #parts = new Map<string, Part>()
  readonly #tombstones = new Set<string>()
  /** When the last request to prepare reaches the resource. */
  #reachedAtMs = 0

  constructor(name: string, stage: TransactionsStage) {
    this.name = name
    this.#stage = stage
  }

  get unfinished(): string | undefined {
    if (this.#session?.transactions === undefined) return 'has not opened the transactions'
    const { transactions, calls } = this.#session
    const [pending] = transactions.pending()
    if (pending !== undefined) return `still lists ${JSON.stringify(pending)}`
    return calls > 0 ? `waits for ${calls} calls` : undefined
  }

  get isReady(): boolean {
    return this.#session?.transactions !== undefined
  }

  /** The number of participants that this host knows. */
  get participants(): number {
    return this.#session?.transactions?.participants.length ?? 0
  }

  run(process: HostProcess): this {
    const session: Session = { process, calls: 0 }
    this.#session = session
    this.note({ type: 'note', text: 'starts' })
    this.#spawn(session, async () => {
      const group = await process.join(this.#stage.join)
      group.on('message', () => {})
      group.on('reset', () => {})
      group.on('view', ({ lineage, id, members }) =>
        this.note({ type: 'note', text: `view ${lineage} ${id}: ${members.map(({ name }) => name).join(' ')}` }),
      )
      group.on(
        'blocked',
        (reason, names) => reason === 'commit' && this.note({ type: 'note', text: `blocked by ${names}` }),
      )
      group.on('error', error => process.isRunning && error.cause !== INJECTED && this.#onError(error))
      await this.#open(session)
    })
    return this
  }

  crash(options: CrashOptions = {}): void {
    this.#session?.process.kill(options)
  }

  onStopped(how: string): void {
    this.#session = undefined
    this.note({ type: 'note', text: `stops: ${how}` })
    this.note({ type: 'stop' })
  }

  /** Closes the transactions and opens them again. */
  reopen(): void {
    const session = this.#session
    if (session?.transactions === undefined || session.process.isLeaving) return
    const closed = session.transactions.close()
    session.transactions = undefined
    this.#spawn(session, () => closed.then(() => this.#open(session)))
  }

  call(behaviours: Readonly<Record<string, Behaviour>>, cancelMs?: number): void {
    const session = this.#session
    if (session?.transactions === undefined || session.process.isLeaving) return
    const { process, transactions } = session
    const { sim, history } = this.#stage
    const call = history.length
    const parts = Object.fromEntries(Object.entries(behaviours).map(([name, part]) => [name, { ...part, call }]))
    const cancel = new AbortController()
    if (cancelMs !== undefined) sim.at(sim.nowMs + cancelMs, () => process.isRunning && cancel.abort())
    this.note({ type: 'call', call, participants: Object.keys(parts) })
    this.#spawn(session, async () => {
      try {
        const { id } = await transactions.transaction(parts, { signal: cancel.signal })
        this.note({ type: 'return', call, id, result: 'committed' })
      } catch (error) {
        const { code, id } = error as TransactionError
        if (code === 'ERR_TUTTI_NOT_MEMBER' || code === 'ERR_TUTTI_LEFT')
          return this.note({ type: 'return', call, result: 'not begun' })
        if (code === 'ERR_TUTTI_TRANSACTION') return this.note({ type: 'return', call, id, result: 'aborted' })
        if (code !== 'ERR_TUTTI_FATE_UNKNOWN') throw error
        this.note({ type: 'note', text: `asks for the outcome of ${id}` })
        this.note({ type: 'return', call, id, result: await transactions.outcome(id).catch(() => 'unknown' as const) })
      }
    })
  }

  /**
   * Sends a plain message for the message checkers, unless the logs take checkpoints, which would then need a `state`.
   */
  send(order: Order): void {
    const process = this.#session?.process
    if (this.#stage.join.log?.checkpointBytes !== undefined || process === undefined || process.isLeaving) return
    offerAt(process, `${this.name} ${this.#stage.history.length}`, { order })
  }

  note(observation: TransactionsObservation): void {
    const event = { ...observation, host: this.name, atMs: this.#stage.sim.nowMs }
    this.#stage.history.push(event)
    this.#stage.timeline.note(this.name, () => describe(observation))
  }

  async #open(session: Session): Promise<void> {
    const { process } = session
    const open = process.release.transactions
    session.transactions = await open(process.group!, 'transfers', this.#participant(process), this.#stage.options)
    if (process.isRunning) this.note({ type: 'open' })
  }

  #onError({ code, message, cause }: TuttiError): void {
    const isLoss = code === 'ERR_TUTTI_FATE_UNKNOWN' && LOSS_REPORT.test(message)
    if (isLoss) for (const id of cause as string[]) this.note({ type: 'lost', id })
    else this.note({ type: 'error', text: message })
  }

  #spawn(session: Session, task: () => Promise<void>): void {
    session.calls++
    task()
      .catch(error => session.process.isRunning && this.note({ type: 'error', text: String(error.stack) }))
      .finally(() => session.calls--)
  }

  #participant(process: HostProcess): Participant<Part> {
    const { sim } = this.#stage
    const finish = async (id: string, outcome: Outcome): Promise<void> => {
      const part = this.#parts.get(id)
      if (part?.finishMs) await sim.sleep(part.finishMs)
      if (!process.isRunning) return never()
      if (part?.fault === 'fails once') {
        this.#parts.set(id, { call: part.call })
        throw INJECTED
      }
      this.#parts.delete(id)
      if (outcome === 'aborted') this.#tombstones.add(id)
      this.note({ type: outcome, id })
    }
    // Without logs, only the resource may remember a part. It first lets the requests of the crashed process arrive.
    const recover = async (): Promise<string[]> => {
      if (this.#reachedAtMs >= sim.nowMs && this.#reachedAtMs > 0) await sim.sleep(this.#reachedAtMs - sim.nowMs + 1)
      return process.isRunning ? [...this.#parts.keys()] : never()
    }
    return {
      ...(process.options.log === undefined && { recover }),
      prepare: async (part, { id }) => {
        this.#reachedAtMs = Math.max(this.#reachedAtMs, sim.nowMs + (part.prepareMs ?? 0))
        if (part.prepareMs) await sim.sleep(part.prepareMs)
        const isRefused = part.fault === 'refuses' || this.#tombstones.has(id)
        if (!isRefused) {
          this.#parts.set(id, part)
          this.note({ type: 'held', call: part.call, id })
        }
        if (!process.isRunning || part.fault === 'hangs') return never()
        if (isRefused) throw INJECTED
        this.note({ type: 'yes', id })
      },
      commit: ({ id }) => finish(id, 'committed'),
      abort: ({ id }) => finish(id, 'aborted'),
    }
  }
}
