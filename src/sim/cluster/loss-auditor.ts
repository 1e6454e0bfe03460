import type { Message } from '../../base/delivery.js'
import type { Group } from '../../group/group.js'
import type { Logger } from '../../runtime/logger.js'
import type { Copy } from '../../services/replica/copy.js'
import type { ReplicaManager } from '../../services/replica/manager.js'
import { contains, type Version } from '../../services/replica/version.js'
import { at, type WorkloadCheckers } from './checker.js'
import type { HostProcess } from './process.js'

const LOSS_WARNINGS = ['TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST', 'TUTTI_STATE_DISCARDED']

/** A version of a replicated state at one process. */
export interface AuditedVersion {
  readonly process: string
  readonly state: string
  readonly version: Version
  readonly atMs: number
}

export interface ConfirmedVersion extends AuditedVersion {
  /** The processes from which a rejecting firewall separated the sender. */
  readonly misled?: readonly string[] | undefined
}

/** What the processes of a run have confirmed, kept and reported. */
export interface LossHistory {
  /** The versions after safe changes, when their senders have got them back. */
  readonly confirmed: readonly ConfirmedVersion[]
  /** The copies at the end of the run. `atMs` is the time since which the process has had a changed copy open. */
  readonly final: readonly AuditedVersion[]
  /** The warnings of a loss, and the events `discarded`. */
  readonly reports: readonly { readonly process: string; readonly code: string; readonly atMs: number }[]
}

export const LOSS_CHECKERS: WorkloadCheckers<LossHistory> = {
  /**
   * Without logs, every confirmed change is in the final state, or a member has reported a loss since. Nobody can
   * report one if no process with a changed copy from that time is left. Nor can a process behind a rejecting
   * firewall, which takes the others for dead (docs/reference/contract.md, "Limits").
   */
  *'kept-or-reported'({ confirmed, final, reports }) {
    for (const change of confirmed) {
      if (reports.some(({ atMs }) => atMs >= change.atMs)) continue
      const copies = final.filter(({ state, process }) => state === change.state && !change.misled?.includes(process))
      const witness = copies.find(({ version, atMs }) => atMs <= change.atMs && !contains(version, change.version))
      if (witness === undefined) continue
      const what = `lacks a change of ${change.state} that ${change.process} confirmed ${at(change)}`
      yield { process: witness.process, what: `${what}, and no member has reported a loss` }
    }
  },
}

/**
 * Watches the replicated states of all workloads, without a packet of its own. It leaves out caches, and the tables of
 * locks, run-once keys, shards and transactions, whose workloads have checkers for their content.
 */
export class LossAuditor {
  readonly reports: LossHistory['reports'][number][] = []
  /** While a firewall rejects: the processes on each of its two sides. */
  sides: readonly (readonly string[])[] = []
  readonly #clock: { readonly nowMs: number }
  /** By state and epoch: the last confirmed version, which contains the earlier ones. */
  readonly #confirmed = new Map<string, ConfirmedVersion>()
  readonly #changedAtMs = new WeakMap<Copy, number>()

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock
  }

  /** A logger that passes everything on to `logger`. */
  listen(process: string, logger: Logger): Logger {
    const warn = (...parts: [fields: { code?: string }, text?: string]): void => {
      if (LOSS_WARNINGS.includes(parts[0].code!)) this.#report(process, parts[0].code!)
      logger.warn(...parts)
    }
    return Object.assign(Object.create(logger), { warn })
  }

  /** Watches a member of the current release. */
  attach(process: string, group: Group): void {
    const { replicas, replicate } = group
    if (replicas === undefined) return
    const { onMessage } = replicas
    replicas.onMessage = message => {
      const before = new Map(auditedCopies(replicas).map(copy => [copy, copy.version]))
      onMessage.call(replicas, message)
      for (const [copy, version] of before) this.#onMessage(process, replicas, copy, version, message)
    }
    // A listener would take the place of the warning.
    group.replicate = (name, options) => {
      const opening: ReturnType<typeof replicate> = Reflect.apply(replicate, group, [name, options])
      opening.then(
        replica => {
          const { emit } = replica
          replica.emit = (event, ...args) => {
            if (event === 'discarded') this.#report(process, 'discarded')
            return Reflect.apply(emit, replica, [event, ...args])
          }
        },
        // The application gets the same rejection.
        () => {},
      )
      return opening as never
    }
  }

  /** @param processes  those that run at the end */
  history(processes: readonly HostProcess[]): LossHistory {
    const final = processes.flatMap(({ id, group }) =>
      (group?.replicas ? auditedCopies(group.replicas) : []).map(copy => ({
        process: id,
        state: copy.name,
        version: copy.version!,
        atMs: this.#changedAtMs.get(copy) ?? Infinity,
      })),
    )
    return { confirmed: [...this.#confirmed.values()], final, reports: this.reports }
  }

  #onMessage(process: string, replicas: ReplicaManager, copy: Copy, before: Version | null, message: Message): void {
    const { name: state, version } = copy
    const atMs = this.#clock.nowMs
    if (!copy.isCurrent || !version?.count) return
    if (!this.#changedAtMs.has(copy)) this.#changedAtMs.set(copy, atMs)
    const isOwn = message.from.incarnation === replicas.context.self.incarnation
    if (version.count <= (before?.count ?? 0) || !isOwn || message.safe === false || !replicas.hasEnoughVoters) return
    const misled = this.sides.find(side => !side.includes(process))
    this.#confirmed.set(`${state} ${version.epochs.at(-1)} ${misled}`, { process, state, version, atMs, misled })
  }

  #report(process: string, code: string): void {
    this.reports.push({ process, code, atMs: this.#clock.nowMs })
  }
}

const auditedCopies = (replicas: ReplicaManager): Copy[] =>
  replicas
    .copies()
    .filter(copy => copy.isCurrent && !replicas.position.view.logged)
    .filter(({ machine, traits }) => !machine.expendable && traits.tableWith === undefined)
