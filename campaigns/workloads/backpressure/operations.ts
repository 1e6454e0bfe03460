import type { Simulation } from '../../../src/sim/simulation.js'
import type { SimCluster } from '../../cluster/cluster.js'
import type { Timeline } from '../../cluster/timeline.js'
import { type ApiCall, type BackpressureHistory, failureOf } from './history.js'

interface Circumstances extends Partial<Pick<ApiCall, 'isInLoop' | 'paths'>> {
  readonly waitsForReader?: boolean
}

/** Records the calls of all members, and notes which of them have a reason to wait. */
export class Operations {
  readonly #sim: Simulation
  readonly #timeline: Timeline
  readonly #history: BackpressureHistory
  readonly #waitingSendsMax: number
  /** The unfinished calls of each member. */
  readonly #open = new Map<string, Set<ApiCall>>()
  /** The open calls that are not behind a backlog, oldest first. */
  readonly #unhindered = new Set<ApiCall>()
  /** Number of unfinished sends, by path. */
  readonly #backlogs = new Map<string, number>()

  constructor({ sim, timeline }: SimCluster, history: BackpressureHistory, waitingSendsMax: number) {
    this.#sim = sim
    this.#timeline = timeline
    this.#history = history
    this.#waitingSendsMax = waitingSendsMax
  }

  get areSettled(): boolean {
    return [...this.#open.values()].every(open => open.size === 0)
  }

  /** When the oldest open call that is not behind a backlog began. */
  get unhinderedSinceMs(): number | undefined {
    const [oldest] = this.#unhindered
    return oldest?.startMs
  }

  backlog(path: string): number {
    return this.#backlogs.get(path) ?? 0
  }

  /** Resolves with the record when the call has ended. */
  async run(
    member: string,
    kind: ApiCall['kind'],
    { isInLoop = false, paths = [], waitsForReader = false }: Circumstances,
    call: () => Promise<unknown>,
  ): Promise<ApiCall> {
    const isBehindBacklog = waitsForReader || paths.some(path => this.backlog(path) > 0)
    const startMs = this.#sim.nowMs
    const operation: ApiCall = { member, kind, startMs, isInLoop, paths, isBehindBacklog, wasQueueFull: false }
    const open = this.#open.get(member) ?? new Set()
    this.#history.operations.push(operation)
    this.#timeline.note(member, () => describe(operation))
    this.#open.set(member, open.add(operation))
    if (!isBehindBacklog) this.#unhindered.add(operation)
    if (open.size > this.#waitingSendsMax) for (const each of open) each.wasQueueFull = true
    try {
      await call()
    } catch (error) {
      operation.failure = failureOf(error)
    }
    operation.endMs = this.#sim.nowMs
    open.delete(operation)
    this.#unhindered.delete(operation)
    return operation
  }

  /** Like `run`, for a send, which is a backlog until it ends. */
  async send(member: string, path: string, isInLoop: boolean, call: () => Promise<unknown>): Promise<ApiCall> {
    this.#backlogs.set(path, this.backlog(path) + 1)
    for (const operation of this.#unhindered) {
      if (!operation.paths.includes(path)) continue
      operation.isBehindBacklog = true
      this.#unhindered.delete(operation)
    }
    const operation = await this.run(member, 'send', { isInLoop, paths: [path] }, call)
    // The rest of a message that was sent in part still waits.
    if (!isInDoubt(operation)) this.#backlogs.set(path, this.backlog(path) - 1)
    return operation
  }
}

export const isInDoubt = ({ failure }: ApiCall): boolean => failure?.codes[0] === 'ERR_TUTTI_FATE_UNKNOWN'

function describe({ kind, isInLoop, isBehindBacklog, startMs, endMs, failure }: ApiCall): string {
  const how = `${isInLoop ? ' in a loop' : ''}${isBehindBacklog && kind !== 'send' ? ' behind a backlog' : ''}`
  const end =
    endMs === undefined ? 'never ends' : `${failure?.codes[0] ?? 'done'} after ${(endMs - startMs).toFixed(1)} ms`
  return `${kind}${how}: ${end}`
}
