import { channel } from 'node:diagnostics_channel'
import type { EventEmitter } from 'node:events'
import type { DeliveredEvent, StateEvent } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import { healthText } from '../../base/health.js'
import { hasApplicationListener } from '../../base/own-listeners.js'
import type { ClockPort } from '../../base/ports.js'
import { clause, listed } from '../../base/prose.js'
import { adviceOn } from '../../base/slow-sequencer.js'
import type {
  DiskFault,
  Endpoint,
  ExclusionReason,
  FaultyEvent,
  Health,
  Member,
  SlowSequencer,
  ViewEvent,
} from '../../base/types.js'
import type { EngineEvent } from '../../protocol/contract/events.js'
import type { Reporter } from '../../runtime/context.js'
import { isBlocking } from '../../runtime/disk-monitor.js'
import type { Lost } from '../../runtime/in-flight.js'
import { warn } from '../../runtime/logger.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { CheckedOptions } from '../../runtime/options.js'
import type { Waiting } from '../../runtime/wait-monitor.js'
import { textOf } from '../../wire/endpoints.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { type GroupEvents, type Listeners, listenerError } from '../listeners.js'
import { exclusionText, exclusionWarning, type Resumption } from './exclusion-warning.js'
import { invisibleDifference } from './option-warnings.js'

/** The group that emits the events. */
export type ReportingGroup = EventEmitter<GroupEvents> & { readonly name: string }

const viewChannel = channel('tutti:view')
const blockedChannel = channel('tutti:blocked')
const waitingChannel = channel('tutti:waiting')
const lostChannel = channel('tutti:lost')
const excludedChannel = channel('tutti:excluded')

/** The reasons to wait of which a listener for 'blocked' learns nothing. */
const NEVER_BLOCKED: readonly Waiting['reason'][] = ['callback', 'conflict', 'voters', 'members']

const relisted = (names: readonly string[]): string =>
  `the names or keys in byzantine.members differ from the group's own list (${names.join(', ')}). ` +
  "The group's list applies. Update the option, or change the members with reconfigure"
const STARTED_BEFORE =
  'this member has run in the group before, but still has byzantine.firstStart (--first-start). ' +
  'With that option, a member that has lost its disk could contradict its earlier votes. Remove the option'

const DISK_PROBLEMS: Record<'hung' | 'full', string> = {
  hung:
    'does not answer. Repair the disk, or raise log.timeoutMs if it is only slow. ' +
    'The member continues by itself afterwards',
  full: 'is full. Free space there. The member continues by itself afterwards',
}

/**
 * Reports that `join` is waiting for its log, the addresses of its peers or a link, before there is a group object.
 * @throws TuttiError if the listener throws
 */
export function waitingToJoin(options: CheckedOptions, reason: 'log' | 'peers' | 'network', remedy: string): void {
  const { logger, waiting: listener } = options
  const waiting = { call: 'join', reason, members: [] } as const
  const text = `join waits: ${remedy}`
  if (options.progress) options.progress.waiting = { ...waiting, remedy }
  if (logger !== undefined) logger.warn(waiting, text)
  else if (listener === undefined) warn(options, 'TUTTI_WAITING', text)
  try {
    listener?.({ ...waiting, remedy })
  } catch (cause) {
    throw listenerError(cause)
  }
}

/**
 * Reports the state of a group to its listeners, its logger and the diagnostics channels. Views and messages go through
 * the `EventQueue` instead.
 */
export class Diagnostics implements Reporter, MemberPart {
  readonly #blocks = new Set<string>()
  readonly #group: ReportingGroup
  readonly #options: CheckedOptions
  readonly #self: () => Member
  readonly #listeners: Listeners
  #hasQuorum = false
  #hasNetworkFailed = false
  /** In this stint. */
  #hasReportedLoss = false
  /** Faults that were found before the application could add listeners. Null afterwards. */
  #earlyFaults: FaultyEvent[] | null = []

  constructor(group: ReportingGroup, options: CheckedOptions, listeners: Listeners, self: () => Member) {
    this.#group = group
    this.#options = options
    this.#listeners = listeners
    this.#self = self
    const difference = invisibleDifference(options.group)
    if (difference !== undefined) this.warn('TUTTI_GROUP_NAME', difference)
  }

  /** A member of a Byzantine group skips to a checkpoint with the same engine, and gets its view again. */
  onBatch(batch: readonly (DeliveredEvent | StateEvent)[], hasView: boolean): void {
    if (!hasView) return
    for (const event of batch)
      if (event.type === 'excluded') this.#onRejoining(event.incarnation, event.reason, 'checkpoint')
  }

  onView({ view, change }: ViewEvent): void {
    viewChannel.publish({ group: this.#group, view, change })
    const { address, port } = this.#self().endpoint
    const names = view.members.map(({ name }) => name)
    const left = change.departures.map(({ member: { name }, reason }) => ({ name, reason }))
    const fields = { view: view.id, members: names.length, names, left, endpoint: `${address} ${port}` }
    this.#options.logger?.info(fields, 'view')
  }

  onEvent(event: EngineEvent): void {
    const group = this.#group
    if (event.type === 'quorum') this.#onQuorum(event.hasQuorum)
    else if (event.type === 'leader') this.#emit('leader', event.leader)
    else if (event.type === 'conflict') this.#onConflict(event.at)
    else if (event.type === 'rival') this.alert(new TuttiError('ERR_TUTTI_LINEAGE', event.problem))
    else if (event.type === 'faulty') this.#onFault(event.fault)
    else if (event.type === 'health') this.#onHealth(event.health)
    else if (event.type === 'degraded') this.#onDegraded(event.health)
    else if (event.type === 'diverged') this.#onDiverged(event.index, event.members)
    else if (event.type === 'started-before') this.warn('TUTTI_FIRST_START', STARTED_BEFORE)
    else if (event.type === 'relisted') this.warn('TUTTI_BYZANTINE_MEMBERS', relisted(event.names))
    else if (event.type === 'slow-sequencer') this.#onSlowSequencer(event.sequencer)
    else if (event.type === 'stale') this.#onStale(event)
    else if (event.type === 'abandoned' || event.type === 'excluded') this.#hasReportedLoss = false
    else if (event.type === 'report') this.#emit('report', event.report)
    else if (event.type === 'unblocked') {
      this.#blocks.delete(event.reason)
      this.#emit('unblocked', event.reason)
    } else if (event.type === 'blocked') {
      const { reason, waiting } = event
      this.#blocks.add(reason)
      blockedChannel.publish({ group, reason, waiting })
      this.#emit('blocked', reason, waiting)
    }
  }

  get isBlocked(): boolean {
    return this.#blocks.size > 0
  }

  /** `join` has resolved, and the application has had a turn to add its listeners. */
  onJoined(): void {
    const faults = this.#earlyFaults ?? []
    this.#earlyFaults = null
    for (const fault of faults) this.#onFault(fault)
  }

  get #hasJoined(): boolean {
    return this.#earlyFaults === null
  }

  #onFault(fault: FaultyEvent): void {
    if (this.#earlyFaults !== null) this.#earlyFaults.push(fault)
    else if (this.#group.listenerCount('faulty') > 0) this.#emit('faulty', fault)
    else
      this.warn(
        'TUTTI_FAULTY',
        `${fault.member.name} is faulty. Check its host, and keep this proof: ${JSON.stringify(fault.proof)}`,
      )
  }

  #onHealth(health: Health): void {
    this.#options.logger?.info({ faultsLeft: health.faultsLeft }, healthText(health))
    this.#emit('health', health)
  }

  #onDegraded(health: Health): void {
    if (this.#options.logger !== undefined || this.#group.listenerCount('health') === 0)
      this.warn('TUTTI_DEGRADED', `${healthText(health)}. Do not restart any other member until that is repaired`)
  }

  #onDiverged(index: number, members: readonly string[]): void {
    const problem = `this member's checkpoint at index ${index} differs from the checkpoints of ${listed(members)}`
    this.alert(
      new TuttiError(
        'ERR_TUTTI_STATE',
        `${problem}. Make sure that state.snapshot returns the same bytes at all members`,
      ),
    )
  }

  /** Reports that the fault of the log's disk has changed or ended. */
  disk(fault: DiskFault | null, before: DiskFault | null): void {
    const group = this.#group
    const { logger, log } = this.#options
    if (fault === null) logger?.info('the disk of the log works again')
    else if (isBlocking(fault) && (logger !== undefined || group.listenerCount('disk') === 0))
      this.warn('TUTTI_DISK', `the disk of the log${log ? ` in ${log.dir}` : ''} ${DISK_PROBLEMS[fault]}`)
    this.#emit('disk', fault)
    if (isBlocking(fault) || isBlocking(before))
      this.onEvent({ type: isBlocking(fault) ? 'blocked' : 'unblocked', reason: 'log', waiting: [this.#self().name] })
  }

  /** Reports the absent members that transactions are waiting for. The list is empty once they no longer wait. */
  onCommitBlocked(waiting: readonly string[]): void {
    this.onEvent({ type: waiting.length > 0 ? 'blocked' : 'unblocked', reason: 'commit', waiting })
  }

  onLost(sends: readonly Lost[], clock: ClockPort): void {
    for (const { sent, error } of sends) {
      lostChannel.publish({ group: this.#group, sent, error })
      // Emit a turn later, so that code that awaits this very `send` continues before the loss is reported.
      clock.defer(() => this.#emit('lost', sent, error))
    }
  }

  onExcluded(incarnation: string, reason: ExclusionReason, resumption: Resumption, hasCatchUp: boolean): void {
    excludedChannel.publish({ group: this.#group, incarnation, reason })
    this.#onQuorum(false)
    this.#onRejoining(incarnation, reason, resumption, hasCatchUp)
  }

  /** This member has fallen out of the group. If that can cost messages and nobody listens, the process warns. */
  #onRejoining(incarnation: string, reason: ExclusionReason, resumption: Resumption, hasCatchUp = false): void {
    const { logger } = this.#options
    logger?.warn({ incarnation, reason }, exclusionText(reason, resumption, hasCatchUp))
    const isHeard = logger !== undefined || this.#group.listenerCount('rejoining') > 0 || excludedChannel.hasSubscribers
    // A slow reader reaches the 'excluded' event late, or never.
    if (!isHeard && reason === 'slow') this.warn('TUTTI_SLOW_READER', exclusionText(reason, resumption, hasCatchUp))
    else if (!isHeard && this.#hasJoined && this.#group.listenerCount('excluded') === 0) {
      const text = exclusionWarning(reason, resumption, hasCatchUp)
      if (text !== undefined) this.warn('TUTTI_EXCLUDED', text)
    }
    this.#emit('rejoining', incarnation, reason)
  }

  /** Reports a change of the quorum. An excluded member may not have reported its loss before. */
  #onQuorum(hasQuorum: boolean): void {
    if (hasQuorum === this.#hasQuorum) return
    this.#hasQuorum = hasQuorum
    this.#emit('quorum', hasQuorum)
  }

  #onSlowSequencer(sequencer: SlowSequencer): void {
    const { problem, remedy } = adviceOn(sequencer)
    this.warn('TUTTI_SLOW_SEQUENCER', `the sequencer ${sequencer.name} ${problem}. ${remedy}`)
  }

  #onStale({ as, missing }: Extract<EngineEvent, { type: 'stale' }>): void {
    const without = missing.length > 0 ? ` without ${missing.join(', ')}` : ''
    const cause = {
      survivor: `the quorum was lost, and ${clause(missing, 'is', 'are')} presumed dead`,
      heir: 'this member was excluded, and its group has not returned',
      're-former': `this member has re-formed the group${without}`,
    }[as]
    const loss = 'Any messages and changes that the other members committed without this member are lost'
    const remedy = as === 're-former' ? '' : '. To prevent such a loss, use logs'
    this.onPossibleLoss(`${cause}, so the group continues from this member's state. ${loss}${remedy}`)
  }

  /** The lineage of that view has given way after the application had relied on it. */
  onGivenWay({ servers }: AgreedView): void {
    if (this.#group.listenerCount('merged') > 0) return
    const problem =
      'split brain: the group has run as two separate sides. They have now merged, and this member was on the losing ' +
      "side. The other side may lack this side's messages, even safe ones, and may have granted the same locks"
    const remedy =
      servers === undefined ? 'pass `servers`, so that only a quorum can commit' : 'use logs as well as `servers`'
    this.onPossibleLoss(`${problem}. To prevent that, ${remedy}. To handle it yourself, listen for 'merged'`)
  }

  /** This member has sent to a group of its own, although the group was running at that endpoint. */
  onOverlooked(at: Endpoint, hasMerged: boolean): void {
    if (this.#hasReportedLoss || (hasMerged && this.#group.listenerCount('merged') > 0)) return
    const problem =
      `this member created a group of its own, because the member at ${textOf(at)} answered too late. ` +
      'What this member sent while it was alone has reached no other member'
    this.warn('TUTTI_POSSIBLE_LOSS', `${problem}. To wait for the group, join with \`voter: false\` or \`expect: 2\``)
  }

  /** This member is back in a group that it had taken for dead. */
  onReturned(): void {
    if (this.#group.listenerCount('merged') > 0) return
    const problem =
      'this member wrongly considered the other members dead, and has now rejoined them. It may have missed messages'
    this.warn(
      'TUTTI_EXCLUDED',
      `${problem}. Check whether a firewall rejects packets. To handle this yourself, listen for 'merged'`,
    )
  }

  /** See `TransferListener.onOverwritten`. */
  onOverwritten(hasMerged: boolean): void {
    if (hasMerged && this.#group.listenerCount('merged') > 0) return
    const problem =
      "this member's application state (the option `state`) was replaced by a group that may lack its changes"
    this.onPossibleLoss(
      `${problem}. That can happen when the other members have restarted. To prevent such a loss, use logs`,
    )
  }

  /** This member has no log. It has joined `view`, which may lack messages that it had delivered in `former`. */
  onHistoryLost(view: AgreedView, former: AgreedView): void {
    this.onPossibleLoss(
      `${causeOfLoss(view, former)}. So the group may lack messages and writes that it had committed. ` +
        "To receive this member's former copy of a map or a state machine, listen for 'discarded'",
    )
  }

  onPossibleLoss(text: string): void {
    if (!this.#hasReportedLoss) this.warn('TUTTI_POSSIBLE_LOSS', text)
    this.#hasReportedLoss = true
  }

  #onConflict(at: Endpoint): void {
    const remedy =
      'Choose which history to keep. ' +
      'Stop the members of the other group, run `tutti log DIR --adopt` for each of their logs, and start them again'
    const problem = `another group named ${this.#group.name} has a member at ${textOf(at)}, and a log of its own`
    this.alert(
      new TuttiError(
        'ERR_TUTTI_LINEAGE',
        `${problem}. The logs have no common history, so the two groups cannot merge. ${remedy}`,
      ),
    )
  }

  /** Reports a call that is taking long. If nobody listens, the process prints a warning. */
  onWaiting(waiting: Waiting, label: string = waiting.call): void {
    const { logger, progress, waiting: listener } = this.#options
    if (progress) progress.waiting = waiting
    const group = this.#group
    const { call, reason, members, remedy } = waiting
    const text = `${label} waits: ${remedy}`
    logger?.warn({ call, reason, members }, text)
    if (listener !== undefined) this.#listeners.safely(() => listener(waiting))
    this.#emit('waiting', waiting)
    waitingChannel.publish({ group, waiting })
    const isHeard = call === 'send' && !NEVER_BLOCKED.includes(reason) && group.listenerCount('blocked') > 0
    if (isHeard || logger || listener || group.listenerCount('waiting') > 0 || waitingChannel.hasSubscribers) return
    this.warn('TUTTI_WAITING', text)
  }

  get isEndHandled(): boolean {
    return hasApplicationListener(this.#group, 'left')
  }

  onLeft(): void {
    this.#emit('left')
  }

  /** Returns whether a listener has emptied the application's state. */
  reset(): boolean {
    return this.#emit('reset')
  }

  /** Returns false if there is no listener, or one has thrown. */
  #emit<Name extends keyof GroupEvents>(name: Name, ...args: GroupEvents[Name]): boolean {
    try {
      return (this.#group as EventEmitter).emit(name, ...args)
    } catch (error) {
      this.#listeners.onError(error)
      return false
    }
  }

  onListenerError(error: unknown): void {
    this.#listeners.onError(error)
  }

  /** Reports a failure that the application must not miss. If nobody listens, the process prints a warning. */
  alert(error: TuttiError): void {
    const isHeard = this.#options.logger !== undefined || this.#group.listenerCount('error') > 0
    if (isHeard) this.onError(error)
    else this.warn(error.code, error.message)
  }

  warn(code: string, text: string): void {
    warn(this.#options, code, text)
  }

  /** The first failure is never silent, because a member that cannot send looks like one that is alone. */
  onNetworkError(error: Error): void {
    if (this.#hasNetworkFailed || !(error instanceof TuttiError)) return this.onError(error)
    this.#hasNetworkFailed = true
    this.alert(error)
  }

  /** Reports a failure that does not end the membership. */
  onError(error: Error): void {
    this.#options.logger?.warn(error)
    const wrapped =
      error instanceof TuttiError ? error : new TuttiError('ERR_TUTTI_NETWORK', error.message, { cause: error })
    if (this.#group.listenerCount('error') > 0) this.#emit('error', wrapped)
  }
}

function causeOfLoss(view: AgreedView, former: AgreedView): string {
  if (view.lineage === former.lineage) return 'the servers have started again from older copies of their logs'
  if (view.origin !== former.origin && view.staleAt === undefined)
    return 'the servers have started again without their logs'
  return 'the group was re-formed, or restored from a backup'
}
