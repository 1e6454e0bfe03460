import { clause, listed } from '../../base/prose.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Pending } from '../../runtime/wait-monitor.js'
import type { Peer } from '../../wire/view-codec.js'
import type { Backfill } from './backfill.js'

/** How long a server waits for one that makes no progress. */
const PATIENCE_MS = 10_000

/** Delays the leave of a server while others fetch the history, because it may be the last one that has it. */
export class LastHolder {
  readonly #context: MemberContext
  readonly #backfill: Backfill
  /** Lets the member leave. Undefined unless it waits. */
  #done: (() => void) | undefined

  constructor(context: MemberContext, backfill: Backfill) {
    this.#context = context
    this.#backfill = backfill
  }

  get pending(): Pending | null {
    if (this.#done === undefined) return null
    const members = this.#fetchers.map(({ name }) => name)
    const remedy = `${clause(members, 'is', 'are')} still fetching the history, which this server has`
    return { call: 'leave', reason: 'state', members, remedy }
  }

  begin(done: () => void): void {
    this.#done = done
    this.onProgress()
  }

  /** A server has announced its history. */
  onProgress(): void {
    if (this.#done === undefined) return
    this.#context.driver.cancel(this.#giveUp)
    this.#context.driver.after(PATIENCE_MS, this.#giveUp)
    this.poll()
  }

  poll(): void {
    if (this.#done !== undefined && (this.#fetchers.length === 0 || this.#makesWay)) this.end()
  }

  end(): void {
    const done = this.#done
    this.#done = undefined
    this.#context.driver.cancel(this.#giveUp)
    done?.()
  }

  /**
   * Nobody leads while the leader waits, so its exports and the expiry of maps pause. Only one member leads at a time.
   * So if all servers leave at once, the last one with the history still waits.
   */
  get #makesWay(): boolean {
    const { engine, clock } = this.#context
    return engine.status.leader(clock.now())?.incarnation === engine.self.incarnation && this.#backfill.isDispensable
  }

  /** The servers that may still need messages of this one. */
  get #fetchers(): Peer[] {
    const { journal, options } = this.#context
    const { others, isEnabled } = this.#backfill
    const keepsNothing = options.log?.keepMs === 0 || options.log?.keepBytes === 0
    if (!isEnabled || keepsNothing || journal!.isIncomplete) return []
    const earliest = journal!.port.archive!.extent?.earliest ?? 0
    return others.present.filter(server => {
      const reach = others.reachOf(server)
      // A joiner gets an untrimmed log with its transfer.
      if (reach === undefined) return journal!.persisted.trimmedIndex > 0
      return reach.state === 'fetching' && reach.index > earliest
    })
  }

  readonly #giveUp = (): void => {
    const { journal, options, reporter } = this.#context
    const { others } = this.#backfill
    const own = journal!.port.archive!.extent?.index ?? 0
    const next = Math.min(
      journal!.persisted.trimmedIndex,
      ...others.present.map(each => others.reachOf(each)?.index ?? Infinity),
    )
    if (own < next) {
      const problem = `this server leaves before ${listed(this.#fetchers.map(({ name }) => name))} could fetch the history`
      const loss = `The messages ${own + 1} to ${next} may be only in ${options.log!.dir}`
      reporter.warn('TUTTI_HISTORY_SHORT', `${problem}. ${loss}. They are lost unless this server starts again`)
    }
    this.end()
  }
}
