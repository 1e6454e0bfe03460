import type { Message } from '../../src/base/delivery.js'
import type { Group } from '../../src/group/group.js'
import type { Logger } from '../../src/runtime/logger.js'
import type { Copy } from '../../src/services/replica/copy.js'
import type { ReplicaManager } from '../../src/services/replica/manager.js'
import { contains, type Version } from '../../src/services/replica/version.js'
import type { Violation } from '../../src/sim/checkers/index.js'
import { at, type WorkloadCheckers } from './checker.js'
import { changeIdOf, RenumberedChanges } from './renumbered-changes.js'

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
  /** The versions that survivors have given this very change. */
  readonly renumbered?: readonly Version[]
}

/** A copy at the end of the run. */
interface FinalCopy extends AuditedVersion {
  /** By id: when this copy first had changes of an epoch, even if it has been replaced since. */
  readonly epochsAtMs: ReadonlyMap<string, number>
}

/** A message of the replicated states in a group with logs. */
interface LoggedMessage {
  readonly lineage: string
  readonly index: number
  readonly atMs: number
}

/** A change that a member without a log has applied in a group with logs. It was durable by then. */
interface ClientChange extends LoggedMessage {
  readonly process: string
  readonly state: string
}

/** What the processes of a run have confirmed, kept and reported. */
export interface LossHistory {
  readonly confirmed: readonly ConfirmedChange[]
  readonly final: readonly FinalCopy[]
  /** For each client, state and lineage: the last change. */
  readonly clientChanges: readonly ClientChange[]
  /** The copies of the clients at the end of the run. */
  readonly clientCopies: readonly Pick<ClientChange, 'process' | 'state' | 'lineage'>[]
  /** For each lineage with logs: the first message that any process has delivered. */
  readonly beginnings: readonly LoggedMessage[]
  /** The warnings of a loss, and the events `discarded`. */
  readonly reports: readonly { readonly process: string; readonly code: string; readonly atMs: number }[]
}

export const LOSS_CHECKERS: WorkloadCheckers<LossHistory> = {
  *'kept-or-reported'(history) {
    yield* unreportedWithoutLogs(history)
    yield* unreportedAtClients(history)
  },
}

/** Without logs, every confirmed change is in the final state, or a member has reported a loss since. */
function* unreportedWithoutLogs({ confirmed, final, reports }: LossHistory): Generator<Omit<Violation, 'checker'>> {
  for (const change of confirmed) {
    if (reports.some(({ atMs }) => atMs >= change.atMs)) continue
    const versions = [change.version, ...(change.renumbered ?? [])]
    const lacking = final.find(copy => canNotice(copy, change) && !versions.some(each => contains(copy.version, each)))
    if (lacking === undefined) continue
    const what = `lacks a change of ${change.state} that ${change.process} confirmed ${at(change)}`
    yield { process: lacking.process, what: `${what}, and no member has reported a loss` }
  }
}

/**
 * With logs, a client keeps every change that it has applied, or reports the loss itself. A change is gone if a later
 * lineage has given its index to another message, unless the client is back in the lineage of the change.
 */
function* unreportedAtClients(history: LossHistory): Generator<Omit<Violation, 'checker'>> {
  const { clientChanges, clientCopies, beginnings, reports } = history
  for (const change of clientChanges) {
    const { process, state, lineage, index } = change
    const hasMoved = clientCopies.some(
      copy => copy.process === process && copy.state === state && copy.lineage !== lineage,
    )
    const cut = beginnings.find(first => first.lineage !== lineage && first.atMs >= change.atMs && first.index <= index)
    if (!hasMoved || cut === undefined) continue
    if (!reports.some(report => report.process === process && report.atMs >= cut.atMs))
      yield {
        process,
        what: `has lost change ${index} of ${state}, which it applied ${at(change)}, and has not reported that`,
      }
  }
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
  readonly #confirmed = new Map<string, ConfirmedChange & { readonly id: string }>()
  readonly #renumbered = new RenumberedChanges()
  readonly #epochsAtMs = new WeakMap<Copy, Map<string, number>>()
  readonly #clientChanges = new Map<string, ClientChange>()
  /** By lineage. */
  readonly #beginnings = new Map<string, LoggedMessage>()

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

  attach(process: string, group: Group): void {
    const { replicate } = group
    const { replicas } = group.internals
    if (replicas === undefined) return
    this.#renumbered.attach(replicas)
    const { onMessage, onGivenUp } = replicas
    replicas.onMessage = message => {
      const before = new Map(auditedCopies(replicas).map(copy => [copy, copy.version]))
      onMessage.call(replicas, message)
      if (replicas.position.view.logged) this.#onLoggedMessage(process, replicas, before, message)
      else for (const [copy, version] of before) this.#onMessage(process, replicas, copy, version, message)
    }
    // The copy that follows has nothing in common with the map that its last user has closed.
    replicas.onGivenUp = name => {
      this.#epochsAtMs.delete(replicas.copy(name)!)
      onGivenUp.call(replicas, name)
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
    const final: FinalCopy[] = []
    const clientCopies: LossHistory['clientCopies'][number][] = []
    for (const { id: process, group } of processes) {
      const replicas = group?.internals.replicas
      for (const copy of replicas ? auditedCopies(replicas) : []) {
        const { logged, lineage } = replicas!.position.view
        const epochsAtMs = this.#epochsAtMs.get(copy) ?? new Map()
        if (logged) clientCopies.push({ process, state: copy.name, lineage })
        else final.push({ process, state: copy.name, version: copy.version!, epochsAtMs })
      }
    }
    const [clientChanges, beginnings] = [[...this.#clientChanges.values()], [...this.#beginnings.values()]]
    return {
      confirmed: [...this.#confirmed.values()].map(each => ({
        renumbered: this.#renumbered.versionsOf(each.id),
        ...each,
      })),
      final,
      clientChanges,
      clientCopies,
      beginnings,
      reports: this.reports,
    }
  }

  #onLoggedMessage(
    process: string,
    replicas: ReplicaManager,
    before: Map<Copy, Version | null>,
    { index }: Message,
  ): void {
    if (index === undefined) return
    const { lineage } = replicas.position.view
    const message = { lineage, index, atMs: this.#clock.nowMs }
    if (!this.#beginnings.has(lineage)) this.#beginnings.set(lineage, message)
    for (const [{ name: state, version, isCurrent }, former] of before)
      if (isCurrent && version?.count === index && former?.count !== index)
        this.#clientChanges.set(`${process} ${state} ${lineage}`, { process, state, ...message })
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
    const misled = this.sides.filter(side => !side.includes(process)).flat()
    const id = changeIdOf(state, version, message)
    this.#confirmed.set(`${state} ${version.epochs.at(-1)} ${misled}`, { id, process, state, version, atMs, misled })
  }

  #report(process: string, code: string): void {
    this.reports.push({ process, code, atMs: this.#clock.nowMs })
  }
}

/** A member with a log is left to the checkers of the workload `recovery`. */
const auditedCopies = (replicas: ReplicaManager): Copy[] =>
  replicas
    .copies()
    .filter(copy => copy.isCurrent && replicas.log === undefined)
    .filter(({ machine, traits }) => !machine.expendable && !traits.isTable)
