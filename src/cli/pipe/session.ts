import type { EventEmitter } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import {
  type BlockReason,
  type Group,
  type GroupEvent,
  type GroupEvents,
  type Member,
  type Sent,
  TuttiError,
  type View,
  type ViewChange,
} from 'tutti'
import { version } from '../../base/version.js'
import { AbortedInFlight } from '../../services/durable-sends.js'
import {
  type CheckpointCommand,
  type ExtensionCommand,
  type MessageCommand,
  parseCommand,
  type Queued,
  type SendCommand,
  type TellCommand,
  viewFields,
} from './codec.js'
import { DeferredEvents } from './deferred-events.js'
import type { EventOutput } from './event-output.js'
import { ExtensionHost, type OpenExtensions } from './extension-host.js'
import { badCommand, commandError } from './fields.js'
import type { InputLine } from './line-splitter.js'
import type { PipeState } from './state.js'

/** The part of a group that a session uses. */
export type PipeGroup = Pick<Group, 'self' | 'view' | 'send' | 'tell' | 'leave' | 'reform' | 'stats' | 'checkpoint'> &
  Pick<EventEmitter<GroupEvents>, 'on'> &
  AsyncIterable<GroupEvent>

/** Bounds on the commands held before the first view. */
export const HELD_COMMANDS_MAX = 10_000
export const HELD_BYTES_MAX = 64 * 1_048_576
/** Bounds on the messages that were passed to the group and not accepted yet. */
const OUTSTANDING_MAX = 1_024
const OUTSTANDING_BYTES_MAX = 1_048_576

const givenUpInFlight = (): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'this member left before the message was durable; it may have been delivered',
  )

type Failure = Pick<TuttiError, 'code' | 'message'>
type Transmission = SendCommand | TellCommand

/**
 * Connects a member to a pipe: passes commands to the group and writes the group's events. All queues are bounded.
 * While `isBusy`, the caller reads no more input. Messages that the reader has not read yet stay in the group, where
 * flow control then slows the senders.
 *
 * A response of the program, such as a snapshot or a vote, may lie behind any number of commands. So a pipe that can
 * wait for one does not pause for commands that may wait for it in turn. It refuses those beyond the bounds.
 */
export class PipeSession {
  readonly #group: PipeGroup
  readonly #output: EventOutput
  readonly #state: PipeState | undefined
  readonly #onIdle: () => void
  /** The flags of the pipe ask for responses. */
  readonly #isPrompting: boolean
  readonly #inputEnd = new AbortController()
  /** The commands without an `id` that have failed. A script that sends such commands sees only the exit code. */
  untracked: { count: number; readonly first: Failure } | undefined
  /** Whether this member has its first view. */
  hasBegun = false
  #queue: Queued[] = []
  #queueAt = 0
  #queueBytes = 0
  readonly #outstanding = new Set<Transmission>()
  #outstandingBytes = 0
  /** Cancels the messages that wait for flow control. */
  readonly #cancellation = new AbortController()
  /** The reason why an accepted message was not sent, if there is one. */
  shortfall: TuttiError | null = null
  readonly #leaving = new AbortController()
  #extensions: ExtensionHost | undefined
  /** The number of messages and operations that have their result. */
  results = 0
  readonly #departure = Promise.withResolvers<void>()
  /** Resolves when no command holds this member back any longer, and it has asked the group to let it leave. */
  readonly departs = this.#departure.promise
  readonly #left = Promise.withResolvers<unknown>()
  /** Resolves when this member has left gracefully; rejects if it could not. */
  readonly hasLeft = this.#left.promise as Promise<void>
  /** Whether the first view is written. */
  #hasView = false
  #leader: Member | undefined
  // The group is ahead of a slow reader, so a `sent` event waits here until the view that it names is written.
  #heldSent: { readonly command: Transmission; readonly sent: Sent }[] = []
  readonly #ids = new WeakMap<Sent, string>()
  readonly #deferred: DeferredEvents

  /**
   * @param group  may still be waiting for its first view
   * @param state  the program's state, if it has one
   * @param onIdle  called when the caller may read more input
   * @param isPrompting  whether the group may come to wait for a response of the program
   */
  constructor(
    group: PipeGroup,
    output: EventOutput,
    state: PipeState | undefined,
    onIdle: () => void,
    isPrompting: boolean,
  ) {
    this.#isPrompting = isPrompting
    this.#group = group
    this.#state = state
    this.#deferred = new DeferredEvents(group)
    this.#output = output
    this.#onIdle = onIdle
    // The caller awaits `hasLeft` only after all events are written. An earlier rejection must not end the process.
    this.hasLeft.catch(() => {})
    const { name, incarnation } = group.self
    output.event('ready', { version, name, incarnation })
    group.on('blocked', (reason: BlockReason, waiting: readonly string[]) => {
      this.#deferred.add(() => output.event('blocked', { reason, waiting }))
    })
    group.on('unblocked', (reason: BlockReason) => this.#deferred.add(() => output.event('unblocked', { reason })))
    group.on('leader', (leader: Member | undefined) => {
      this.#leader = leader
      if (this.#hasView) this.#deferred.add(() => this.#writeLeader(leader))
    })
    group.on('reset', () => output.replacement('reset', 0))
    group.on('lost', (sent: Sent, error: TuttiError) => this.#deferred.add(() => this.#onLost(sent, error)))
    group.on('error', (error: TuttiError) => this.#deferred.add(() => this.#onError(error)))
  }

  get isBusy(): boolean {
    if (this.#output.isFull) return true
    return this.hasBegun ? this.#queueAt < this.#queue.length : this.#mayPause && this.#holdsTooMuch(0)
  }

  get #mayPause(): boolean {
    return !this.#isPrompting && !this.#extensions?.awaitsResponses
  }

  #holdsTooMuch(moreBytes: number): boolean {
    return this.#queue.length >= HELD_COMMANDS_MAX || this.#queueBytes + moreBytes > HELD_BYTES_MAX
  }

  get isLeaving(): boolean {
    return this.#leaving.signal.aborted
  }

  read(line: InputLine): void {
    if ('text' in line) this.#execute(parseCommand(line.text, this.#output.numbers.has))
    else this.#fail(badCommand(line.fault), undefined)
  }

  onInputEnd(): void {
    this.#inputEnd.abort()
  }

  /** Opens the extensions. Call it when `join` has resolved, and before `follow`. */
  extend(open: OpenExtensions): void {
    // The first view is not written yet.
    this.#deferred.isUpToDate = false
    const eventNow = (name: string, fields?: object): void => this.#output.event(name, fields)
    const event = (name: string, fields?: object): void => this.#deferred.add(() => eventNow(name, fields))
    const drained = (): Promise<void> => this.#output.drained()
    const unreadBytes = (): number => this.#output.unreadBytes
    const signals = { leaving: this.#leaving.signal, inputEnd: this.#inputEnd.signal }
    const pipe = { event, eventNow, drained, unreadBytes, ...signals }
    this.#extensions = new ExtensionHost(pipe, open, (error, id) => this.#noteFailure(error, id))
  }

  /** Writes the group's events, from the first view until this member has left. Rejects if the output is closed. */
  async follow(): Promise<void> {
    this.hasBegun = true
    this.#deferred.isUpToDate = false
    this.#pump()
    const events = this.#group[Symbol.asyncIterator]()
    for (;;) {
      const next = events.next()
      if (this.#deferred.isWaiting && (await isPending(next))) this.#deferred.writeAll()
      this.#deferred.isUpToDate = true
      const { done, value: event } = await next
      this.#deferred.isUpToDate = false
      if (done) break
      if (this.#state !== undefined) await this.#state.answered()
      this.#write(event)
      this.#deferred.writeDue()
      if (this.#output.isFull) await this.#output.drained()
    }
    this.#deferred.writeAll()
    this.#deferred.isUpToDate = true
    if (this.isLeaving) return void (await this.#extensions?.flushed())
    // `leave` rejects with the reason for which the group closed this member.
    await this.#group.leave()
    throw new TuttiError('ERR_TUTTI_LEFT', 'this member is closed: start it again to rejoin the group')
  }

  #write(event: GroupEvent): void {
    if (event.type === 'view') return this.#install(event.view, event.change)
    this.#deferred.onEventWritten()
    if (event.type === 'merged') this.#output.event('merged', { lineage: event.lineage, won: event.won })
    else if (event.type === 'excluded')
      this.#output.event('excluded', { incarnation: event.incarnation, reason: event.reason })
    else if (event.type === 'recovered')
      this.#output.event('recovered', { replayed: event.replayed, removed: event.removed })
    else this.#output.message(event)
  }

  #onLost(sent: Sent, error: TuttiError): void {
    this.#fail(error, this.#ids.get(sent))
    // The error was the final event of this message, so drop its `sent` event.
    const held = this.#heldSent.find(held => held.sent === sent)
    if (held === undefined) return
    this.#heldSent = this.#heldSent.filter(other => other !== held)
    this.#settle(held.command)
  }

  /** Leaves after the group has accepted all messages from earlier commands. */
  leave(): void {
    if (this.isLeaving) return
    this.#leaving.abort()
    this.#state?.leave()
    this.#leaveIfDrained()
  }

  /** Leaves at once. Messages that the group has not accepted yet are not sent, and fail with `reason`. */
  giveUp(reason: TuttiError): void {
    if (this.#cancellation.signal.aborted) return
    if (this.#extensions?.running.size) this.shortfall = reason
    this.#cancellation.abort(reason)
    const rest = this.#queue.slice(this.#queueAt)
    this.#queue = []
    this.#queueAt = 0
    for (const command of rest) {
      if (command.op === 'stats') this.#output.event('stats', this.#group.stats())
      else this.#onUnsent(command, reason)
    }
    this.#leaving.abort()
    this.#depart()
  }

  /** Writes an error for each message whose result is still open, because this process ends before it is known. */
  abandon(): void {
    const message = 'this process exited before the result was known; the message may have been delivered'
    const error = new TuttiError('ERR_TUTTI_FATE_UNKNOWN', message)
    this.#extensions?.abandon()
    this.#deferred.writeAll()
    this.#heldSent = []
    for (const command of this.#outstanding) this.#output.failure(error, command.id)
    this.#outstanding.clear()
  }

  #execute(command: MessageCommand): void {
    if (command.op === 'refused') return this.#fail(command, command.id)
    if (command.op === 'leave') return this.leave()
    if (command.op === 'reform') return this.#reform()
    if (command.op === 'snapshot') {
      const fault = this.#state
        ? this.#state.answer(command)
        : badCommand('this member has no state: start it with --state')
      return fault && this.#output.failure(fault)
    }
    if (command.op === 'extension' && this.#extensions?.respond(command)) return
    if (command.op === 'checkpoint')
      return void this.#checkpoint(command).catch(error => this.#fail(commandError(error), command.id))
    if (this.isLeaving) {
      const message = 'this member is leaving the group and accepts no more commands'
      return this.#fail({ code: 'ERR_TUTTI_LEFT', message }, command.id)
    }
    const { bytes } = command
    if (!this.hasBegun && !this.#mayPause && this.#holdsTooMuch(bytes)) {
      const bounds = `${HELD_COMMANDS_MAX} commands or ${HELD_BYTES_MAX} bytes`
      const message = `more than ${bounds} before the first view: wait for the \`view\` event before sending more`
      return this.#fail({ code: 'ERR_TUTTI_OVERFLOW', message }, command.id)
    }
    this.#queue.push(command)
    this.#queueBytes += bytes
    this.#pump()
  }

  #pump(): void {
    if (!this.hasBegun) return
    while (this.#queueAt < this.#queue.length) {
      if (this.#outstanding.size >= OUTSTANDING_MAX || this.#outstandingBytes >= OUTSTANDING_BYTES_MAX) return
      if (this.#queue[this.#queueAt].op === 'extension' && this.#extensions!.isFull && this.#mayPause) return
      const command = this.#queue[this.#queueAt++]
      this.#queueBytes -= command.bytes
      if (command.op === 'stats') this.#output.event('stats', this.#group.stats())
      else if (command.op === 'extension')
        this.#extensions!.run(command, this.#cancellation.signal).then(() => {
          this.results++
          this.#pump()
        })
      else this.#transmit(command)
    }
    if (this.#queueAt > 0) {
      this.#queue = []
      this.#queueAt = 0
      this.#onIdle()
    }
    this.#leaveIfDrained()
  }

  #transmit(command: Transmission): void {
    this.#outstanding.add(command)
    this.#outstandingBytes += command.bytes
    const { data } = command
    const { signal } = this.#cancellation
    const sending =
      command.op === 'tell'
        ? this.#group.tell(command.to, data, { signal })
        : this.#group.send(data, { order: command.order, safe: command.safe, durable: command.durable, signal })
    sending.then(
      sent => this.#onSent(command, sent),
      (error: TuttiError) => this.#onFailed(command, error),
    )
  }

  #onSent(command: Transmission, sent: Sent): void {
    if (!this.#outstanding.has(command)) return
    if (command.id !== undefined) this.#ids.set(sent, command.id)
    if (!this.#deferred.hasWritten(sent)) {
      this.#heldSent.push({ command, sent })
      return
    }
    if (command.id !== undefined) this.#output.event('sent', { id: command.id, view: sent.view })
    this.#settle(command)
  }

  #onFailed(command: Transmission, error: TuttiError): void {
    if (error instanceof AbortedInFlight) return this.#onFailed(command, givenUpInFlight())
    const isGivenUp = error.code === 'ERR_TUTTI_ABORTED'
    const write = () => {
      if (!this.#outstanding.has(command)) return
      if (isGivenUp) this.#onUnsent(command, this.#cancellation.signal.reason)
      else this.#fail(error, command.id)
      this.#settle(command)
    }
    // The cause is written first, for example the view without the receiver, or the exclusion of this member.
    if (isGivenUp) write()
    else this.#deferred.add(write)
  }

  #settle(command: Transmission): void {
    this.results++
    this.#outstanding.delete(command)
    this.#outstandingBytes -= command.bytes
    this.#pump()
  }

  #install(view: View, { stayed, departures }: ViewChange): void {
    // This member came from another lineage to an existing group, so its earlier messages may not be the group's.
    const isReset = this.#hasView && stayed.length === 0 && view.members.length > 1 && !this.#state?.hasRestored
    if (this.#state !== undefined) this.#state.hasRestored = false
    const isFirst = !this.#hasView
    this.#hasView = true
    this.#deferred.onViewWritten(view)
    this.#output.event(
      'view',
      viewFields(
        view,
        stayed.map(({ name }) => name),
        isReset,
        departures,
      ),
    )
    if (isFirst && this.#leader !== undefined) this.#writeLeader(this.#leader)
    const held = this.#heldSent
    this.#heldSent = []
    for (const { command, sent } of held) this.#onSent(command, sent)
  }

  /** The event has no name or incarnation if this member knows of no leader. */
  #writeLeader(leader: Member | undefined): void {
    this.#output.event('leader', { name: leader?.name, incarnation: leader?.incarnation })
  }

  #leaveIfDrained(): void {
    if (!this.isLeaving || this.#queueAt < this.#queue.length || this.#outstanding.size > 0) return
    if (this.#extensions?.running.size) return
    this.#depart()
  }

  #depart(): void {
    this.#departure.resolve()
    this.#left.resolve(this.#group.leave())
  }

  #onUnsent(command: Transmission | ExtensionCommand, reason: TuttiError): void {
    this.shortfall = reason
    this.#output.failure(reason, command.id)
  }

  /** Writes the program's state to the log. */
  async #checkpoint({ after = this.#output.n, data, id }: CheckpointCommand): Promise<void> {
    const { indexes, n } = this.#output
    if (after > n) throw new Error(`a checkpoint cannot follow event ${after}: the last one is ${n}`)
    if (after < indexes.replacedN)
      throw new Error(
        `event ${indexes.replacedN} has replaced the state after event ${after}: write a later checkpoint`,
      )
    const { index } = await this.#group.checkpoint({ data, index: indexes.upTo(after) })
    indexes.forget(after)
    this.#output.event('checkpointed', { index, id })
  }

  #reform(): void {
    try {
      this.#group.reform()
    } catch (error) {
      this.#output.failure(commandError(error))
    }
  }

  /** With `--queue`, a publication can still fail after its result, because this member leaves. */
  #onError(error: TuttiError): void {
    if (error.code === 'ERR_TUTTI_LEFT') this.#fail(error, undefined)
    else this.#output.failure(error)
  }

  #fail(error: Failure, id: string | undefined): void {
    this.#output.failure(error, id)
    this.#noteFailure(error, id)
  }

  #noteFailure(error: Failure, id: string | undefined): void {
    if (id !== undefined) return
    this.untracked ??= { count: 0, first: error }
    this.untracked.count++
  }
}

/** Whether the promise is still open after a turn of the event loop. */
const isPending = (promise: Promise<unknown>): Promise<boolean> =>
  Promise.race([promise.then(() => false), nextTurn().then(() => true)])
