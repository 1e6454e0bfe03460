import type { Message } from '../../base/delivery.js'
import type { Group } from '../../group/group.js'
import type { Logger } from '../../runtime/logger.js'
import type { Copy } from '../../services/replica/copy.js'
import type { ReplicaManager } from '../../services/replica/manager.js'
import { contains, type Version } from '../../services/replica/version.js'
import { internalsOf } from '../internals.js'
import { at, type WorkloadCheckers } from './checker.js'

const LOSS_WARNINGS = ['TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST', 'TUTTI_STATE_DISCARDED']

/** A version of a replicated state at one process. */
interface AuditedVersion {
  readonly process: string
  readonly state: string
  readonly version: Version
}

/** The version after a safe change, when its sender has got it back. */
interface ConfirmedChange extends AuditedVersion {
  readonly atMs: number
  /** The processes from which a rejecting firewall separated the sender. */
  readonly misled?: readonly string[] | undefined
}

/** A copy at the end of the run. */
interface FinalCopy extends AuditedVersion {
  /** By id: when this copy first had changes of an epoch, even if it has been replaced since. */
  readonly epochsAtMs: ReadonlyMap<string, number>
}

/** What the processes of a run have confirmed, kept and reported. */
export interface LossHistory {
  readonly confirmed: readonly ConfirmedChange[]
  readonly final: readonly FinalCopy[]
  /** The warnings of a loss, and the events `discarded`. */
  readonly reports: readonly { readonly process: string; readonly code: string; readonly atMs: number }[]
}

export const LOSS_CHECKERS: WorkloadCheckers<LossHistory> = {
  /** Without logs, every confirmed change is in the final state, or a member has reported a loss since. */
  *'kept-or-reported'({ confirmed, final, reports }) {
    for (const change of confirmed) {
      if (reports.some(({ atMs }) => atMs >= change.atMs)) continue
      const witness = final.find(copy => canNotice(copy, change) && !contains(copy.version, change.version))
      if (witness === undefined) continue
      const what = `lacks a change of ${change.state} that ${change.process} confirmed ${at(change)}`
      yield { process: witness.process, what: `${what}, and no member has reported a loss` }
    }
  },
}

/**
 * Whether the holder of a copy could know of the loss of a change. It must have shared the history that led to the
 * change, and must not have taken the sender for dead behind a firewall (docs/reference/contract.md, "Limits").
 */
const canNotice = ({ state, process, epochsAtMs }: FinalCopy, change: ConfirmedChange): boolean =>
  state === change.state &&
  !change.misled?.includes(process) &&
  change.version.epochs.some(([id]) => (epochsAtMs.get(id) ?? Infinity) <= change.atMs)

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
  readonly #confirmed = new Map<string, ConfirmedChange>()
  readonly #epochsAtMs = new WeakMap<Copy, Map<string, number>>()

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
    const { replicate } = group
    const { replicas } = internalsOf(group)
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
  history(processes: readonly { readonly id: string; readonly group: Group | undefined }[]): LossHistory {
    const final = processes.flatMap(({ id, group }) => {
      const replicas = group && internalsOf(group).replicas
      return (replicas ? auditedCopies(replicas) : []).map(copy => ({
        process: id,
        state: copy.name,
        version: copy.version!,
        epochsAtMs: this.#epochsAtMs.get(copy) ?? new Map(),
      }))
    })
    return { confirmed: [...this.#confirmed.values()], final, reports: this.reports }
  }

  #onMessage(process: string, replicas: ReplicaManager, copy: Copy, before: Version | null, message: Message): void {
    const { name: state, version } = copy
    const atMs = this.#clock.nowMs
    if (!copy.isCurrent || !version?.count) return
    const epochsAtMs = this.#epochsAtMs.get(copy) ?? new Map<string, number>()
    for (const [id] of version.epochs) if (!epochsAtMs.has(id)) epochsAtMs.set(id, atMs)
    this.#epochsAtMs.set(copy, epochsAtMs)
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
