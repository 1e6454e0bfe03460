import { pino } from 'pino'
import type { Group } from '../../group/group.js'
import { openGroup } from '../../group/open-group.js'
import {
  type Outcome,
  type Participant,
  type TransactionError,
  type Transactions,
  type TransactionsOptions,
  transactions,
} from '../../recipes/transactions.js'
import type { JoinOptions } from '../../runtime/join-options.js'
import type { CrashOptions, Simulation } from '../simulation.js'
import type { Event, Observation } from './history.js'

/** How a resource treats its part. */
export interface Behaviour {
  /** Time until the request reaches the resource. It does so even if the process has crashed meanwhile. */
  readonly prepareMs?: number
  readonly finishMs?: number
  readonly fault?: 'refuses' | 'hangs' | 'fails once' | undefined
}

type Part = Behaviour & { readonly call: number }

export interface Stage {
  readonly sim: Simulation
  readonly history: Event[]
  readonly join: JoinOptions
  readonly options: TransactionsOptions
}

interface Process {
  group?: Group
  transactions?: Transactions
  calls: number
}

const logger = pino({ enabled: false })
const INJECTED = new Error('the resource is unavailable')
const never = (): Promise<never> => new Promise(() => {})

/** A host with a resource that survives crashes, and a process that uses it through the public API. */
export class Host {
  readonly name: string
  process: Process | undefined
  readonly #stage: Stage
  readonly #parts = new Map<string, Part>()
  readonly #tombstones = new Set<string>()

  constructor(name: string, stage: Stage) {
    this.name = name
    this.#stage = stage
  }

  /** What this host has not finished. */
  get unfinished(): string | undefined {
    if (this.process?.transactions === undefined) return 'has not opened the transactions'
    const { transactions, calls } = this.process
    const [pending] = transactions.pending()
    if (pending !== undefined) return `still lists ${JSON.stringify(pending)}`
    return calls > 0 ? `waits for ${calls} calls` : undefined
  }

  start(): void {
    if (this.process !== undefined) return
    const { sim, join, options } = this.#stage
    const process: Process = { calls: 0 }
    this.process = process
    this.note({ type: 'note', text: 'starts' })
    this.#spawn(process, async () => {
      const group = await sim.start('bank', { ...join, name: this.name, logger }, openGroup)
      process.group = group
      group.on('message', () => {})
      group.on('view', ({ lineage, id, members }) =>
        this.note({ type: 'note', text: `view ${lineage} ${id}: ${members.map(({ name }) => name).join(' ')}` }),
      )
      group.on(
        'blocked',
        (reason, names) => reason === 'commit' && this.note({ type: 'note', text: `blocked by ${names}` }),
      )
      group.on('error', error => error.cause !== INJECTED && this.note({ type: 'error', text: error.message }))
      process.transactions = await transactions(group, 'transfers', this.#participant(process), options)
    })
  }

  crash(options: CrashOptions = {}): void {
    if (this.process === undefined) return
    this.process = undefined
    this.note({ type: 'note', text: options.losesPower ? 'loses power' : 'is killed' })
    this.#stage.sim.crash(this.name, options)
  }

  /** Closes the transactions and opens them again. */
  reopen(): void {
    const { process } = this
    if (process?.transactions === undefined) return
    const closed = process.transactions.close()
    process.transactions = undefined
    this.#spawn(process, async () => {
      await closed
      process.transactions = await transactions(
        process.group!,
        'transfers',
        this.#participant(process),
        this.#stage.options,
      )
    })
  }

  call(behaviours: Readonly<Record<string, Behaviour>>, cancelMs?: number): void {
    const { process } = this
    if (process?.transactions === undefined) return
    const { transactions } = process
    const { sim, history } = this.#stage
    const call = history.length
    const parts = Object.fromEntries(Object.entries(behaviours).map(([name, part]) => [name, { ...part, call }]))
    const cancel = new AbortController()
    if (cancelMs !== undefined) sim.at(sim.nowMs + cancelMs, () => this.process === process && cancel.abort())
    this.note({ type: 'call', call, participants: Object.keys(parts) })
    this.#spawn(process, async () => {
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

  note(observation: Observation): void {
    const event = { ...observation, host: this.name, atMs: this.#stage.sim.nowMs }
    this.#stage.history.push(event)
  }

  #spawn(process: Process, task: () => Promise<void>): void {
    process.calls++
    task()
      .catch(error => this.process === process && this.note({ type: 'error', text: String(error.stack) }))
      .finally(() => process.calls--)
  }

  #participant(process: Process): Participant<Part> {
    const { sim } = this.#stage
    const finish = async (id: string, outcome: Outcome): Promise<void> => {
      const part = this.#parts.get(id)
      if (part?.finishMs) await sim.sleep(part.finishMs)
      if (this.process !== process) return never()
      this.#parts.delete(id)
      if (part?.fault === 'fails once') throw INJECTED
      if (outcome === 'aborted') this.#tombstones.add(id)
      this.note({ type: outcome, id })
    }
    return {
      prepare: async (part, { id }) => {
        if (part.prepareMs) await sim.sleep(part.prepareMs)
        const isRefused = part.fault === 'refuses' || this.#tombstones.has(id)
        if (!isRefused) {
          this.#parts.set(id, part)
          this.note({ type: 'held', call: part.call, id })
        }
        if (this.process !== process || part.fault === 'hangs') return never()
        if (isRefused) throw INJECTED
        this.note({ type: 'yes', id })
      },
      commit: ({ id }) => finish(id, 'committed'),
      abort: ({ id }) => finish(id, 'aborted'),
    }
  }
}

/** Starts all hosts, and lets time pass until each is a participant and has finished everything. Returns whether they did. */
export async function settle(sim: Simulation, hosts: readonly Host[], msMax = 45_000): Promise<boolean> {
  const problemOf = ({ unfinished, process }: Host): string | undefined =>
    unfinished ??
    (process!.group!.hasQuorum && process!.transactions!.participants.length === hosts.length
      ? undefined
      : 'lacks participants')
  for (const host of hosts) host.start()
  for (let ms = 0; ms < msMax; ms += 50) {
    await sim.run(50)
    if (hosts.every(host => problemOf(host) === undefined)) return true
  }
  for (const host of hosts) {
    const text = problemOf(host)
    if (text !== undefined) host.note({ type: 'stuck', text })
  }
  return false
}
