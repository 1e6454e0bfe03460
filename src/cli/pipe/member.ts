import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { fstatSync } from 'node:fs'
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'
import { type Group, type JoinOptions, join, TuttiError, type Waiting } from 'tutti'
import { watchForStall } from '../../integrations/stall.js'
import { sendStallMsOf } from '../send-stall.js'
import { EarlyInput } from './early-input.js'
import type { EventOutput } from './event-output.js'
import { EXTENSIONS } from './extensions.js'
import { type InputLine, LineSplitter, withoutPadding } from './line-splitter.js'
import { PipeSession } from './session.js'
import type { PipeState } from './state.js'

/** Room for the largest message in base64, or with some of its characters escaped. */
const LINE_BYTES_MAX = 33_554_432
/** How long the process may live after a signal. */
const LEAVE_MS_MAX = 5_000
/** How long the remaining messages may wait after a signal. The rest of LEAVE_MS_MAX is for leaving gracefully. */
const SEND_MS_MAX = 2_000
/** How long a failed member waits until the group lets it leave. */
const FAILED_LEAVE_MS_MAX = 500
/** When a member fails, so that it ends within LEAVE_MS_MAX. */
const FAIL_MS = LEAVE_MS_MAX - FAILED_LEAVE_MS_MAX
/** How long a failed member waits for a reader that reads nothing. A slow reader has LEAVE_MS_MAX. */
const STANDSTILL_MS = 2_000

const LEFT_CODES = ['ERR_TUTTI_LEFT', 'ERR_TUTTI_ABORTED']

/** The process around a session: it joins the group, reads standard input, handles signals, and leaves in time. */
export class PipeMember {
  readonly #output: EventOutput
  readonly #flags: { readonly state?: boolean }
  readonly #input = process.stdin
  readonly #splitter = new LineSplitter(LINE_BYTES_MAX)
  readonly #early = new EarlyInput()
  readonly #stopJoining = new AbortController()
  #session: PipeSession | null = null
  readonly #met = Promise.withResolvers<Group>()
  #awaitsLargeMessage = false
  #isLeaving = false
  #isWaitingForReader = false
  #isInterrupted = false
  readonly #failed = Promise.withResolvers<never>()

  /** @param flags  the command-line flags, for the extensions */
  constructor(output: EventOutput, flags: { readonly state?: boolean }) {
    this.#flags = flags
    this.#output = output
  }

  /**
   * Runs the member, and resolves when it has left gracefully.
   * @param state  the program's state, if it has one
   * @param stays  whether the member stays after standard input has ended
   */
  async run(group: string, options: JoinOptions, state: PipeState | undefined, stays: boolean): Promise<void> {
    const meet = (message: unknown) => this.#meet((message as { group: Group }).group, state)
    // With `expect`, the first view can come long before `join` resolves, and the session begins with that view.
    subscribe('tutti:view', meet)
    subscribe('tutti:excluded', this.#onExcluded)
    // A second signal changes nothing: the member still leaves gracefully.
    for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, this.#stop)
    this.#input.on('data', (chunk: Buffer) => this.#read(this.#splitter.push(chunk)))
    this.#input.on('end', () => {
      this.#read(this.#splitter.end())
      this.#session?.onInputEnd()
      if (!stays) this.#leave()
    })
    this.#input.on('error', error => this.#failed.reject(error))
    try {
      await Promise.race([this.#live(group, { ...options, state }), this.#failed.promise, this.#output.readerGone])
    } finally {
      unsubscribe('tutti:view', meet)
      unsubscribe('tutti:excluded', this.#onExcluded)
      this.#input.destroy()
    }
    this.#early.refuse(
      this.#output,
      new TuttiError('ERR_TUTTI_LEFT', 'this member left before it had joined the group, so nothing was sent'),
    )
    const shortfall = this.#session?.shortfall
    if (shortfall) throw shortfall
  }

  /** After `run`: the part of the input that has had no effect, if the program may not know of it. */
  get unfinished(): TuttiError | undefined {
    const input = this.#input
    if (this.#isInterrupted && !input.readableEnded && (input.readableLength > 0 || fstatSync(input.fd).isFile()))
      return new TuttiError('ERR_TUTTI_ABORTED', 'interrupted before the end of the input')
    if (this.#session?.untracked === undefined) return undefined
    const { count, first } = this.#session.untracked
    const which =
      count === 1 ? 'a command without an `id` has failed' : `${count} commands without an \`id\` have failed`
    return new TuttiError(first.code, `${which}: ${first.message}`)
  }

  /**
   * Writes an error for each open message and for the failure itself, and leaves gracefully if that is still possible.
   */
  async fail(error: unknown): Promise<void> {
    const reason = error instanceof TuttiError ? error : new TuttiError('ERR_TUTTI_LEFT', String(error))
    this.#session?.giveUp(reason)
    this.#early.refuse(this.#output, reason)
    // Cancelled messages reject in this turn, and write their own errors first.
    await nextTurn()
    this.#session?.abandon()
    this.#output.failure(reason)
    const left = this.#session?.hasLeft.catch(() => {})
    if (this.#output.error !== null) return Promise.race([left, delay(LEAVE_MS_MAX)])
    await Promise.all([
      this.#output.flushed(STANDSTILL_MS, LEAVE_MS_MAX),
      Promise.race([left, delay(FAILED_LEAVE_MS_MAX)]),
    ])
  }

  async #live(name: string, options: JoinOptions): Promise<void> {
    const waiting = (wait: Waiting): void => {
      this.#awaitsLargeMessage = wait.reason === 'large-message'
      this.#output.event('waiting', wait)
    }
    try {
      // The pipe writes its last events before it exits.
      const group = await join(name, { ...options, exitOnFailure: false, waiting, signal: this.#stopJoining.signal })
      this.#session!.extend(pipe => EXTENSIONS.map(extension => extension.open({ ...pipe, group }, this.#flags)))
    } catch (error) {
      // A request to leave cancels joining, and the member has then left.
      if (!this.#isLeaving || !(error instanceof TuttiError) || !LEFT_CODES.includes(error.code)) throw error
      return this.#session?.hasLeft
    }
    await this.#session!.follow()
    await this.#session!.hasLeft
  }

  #meet(group: Group, state: PipeState | undefined): void {
    if (this.#session !== null) return
    // A slow program must not keep the member in the group. It gets its buffered events afterwards.
    group.internals.readers.areAwaited = false
    const isPrompting = this.#flags.state === true || EXTENSIONS.some(each => each.awaitsResponses?.(this.#flags))
    this.#session = new PipeSession(group, this.#output, state, () => this.#readOn(), isPrompting)
    this.#met.resolve(group)
    this.#early.handTo(this.#session)
    if (this.#input.readableEnded) this.#session.onInputEnd()
    if (this.#isLeaving) this.#session.leave()
    this.#readOn()
  }

  /**
   * Reports an exclusion before `join` has resolved. The group has no event for that, but `ready` has already named the
   * old incarnation.
   */
  readonly #onExcluded = async (message: unknown): Promise<void> => {
    const { incarnation, reason } = message as { incarnation: string; reason: string }
    // `join` may have resolved in this turn.
    await nextTurn()
    if (this.#session?.hasBegun === false) this.#output.event('excluded', { incarnation, reason })
  }

  #read(input: InputLine[]): void {
    const lines = withoutPadding(input)
    const session = this.#session
    if (session === null) {
      this.#early.add(lines, this.#output)
      if (this.#early.isLeaving) this.#leave()
      if (this.#early.isFull) this.#input.pause()
      return
    }
    for (const line of lines) session.read(line)
    if (session.isLeaving) this.#leave()
    if (!session.isBusy) return
    this.#input.pause()
    this.#readOn()
  }

  #readOn(): void {
    if (!this.#input.isPaused() || this.#isWaitingForReader) return
    if (this.#output.isFull) {
      this.#isWaitingForReader = true
      this.#output.drained().then(
        () => {
          this.#isWaitingForReader = false
          this.#readOn()
        },
        // The output is closed: `follow` rejects with the same error.
        () => {},
      )
    } else if (!this.#session!.isBusy) this.#input.resume()
  }

  /** Handles a signal. A member that has not joined yet stops joining, even if commands wait to be sent. */
  readonly #stop = (): void => {
    this.#isInterrupted = true
    this.#leave()
    if (this.#session === null) this.#stopJoining.abort()
    setTimeout(() => this.#giveUp(SEND_MS_MAX), SEND_MS_MAX)
    setTimeout(() => this.#timeOut(`leave the group gracefully within ${FAIL_MS / 1000} s after the signal`), FAIL_MS)
  }

  #leave(): void {
    if (this.#isLeaving) return
    this.#isLeaving = true
    this.#session?.leave()
    void this.#watchLeaving()
  }

  /** Lets each step of leaving take its time, for as long as it makes progress. */
  async #watchLeaving(): Promise<void> {
    // The group lets a joiner wait for a large message only while that message makes progress.
    const joining = watchForStall(
      () => (this.#awaitsLargeMessage ? performance.now() : 0),
      FAIL_MS,
      () => this.#timeOut(`join the group within ${FAIL_MS / 1000} s after the request to leave`),
    )
    const group = await this.#met.promise
    clearInterval(joining)

    const session = this.#session!
    const stallMs = sendStallMsOf(group, SEND_MS_MAX)
    const watch = watchForStall(
      () => session.results + group.internals.progress,
      stallMs,
      () => this.#giveUp(stallMs),
    )
    await session.departs
    clearInterval(watch)

    // `group.leave` has its own time limit, and `run` reports its error.
    await session.hasLeft.catch(() => {})
    const unread = () => this.#timeOut('write its last events, because standard output is not read')
    watchForStall(() => this.#output.n, FAIL_MS, unread).ref()
  }

  #timeOut(step: string): void {
    this.#failed.reject(new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', `this member could not ${step}`))
  }

  #giveUp(waitedMs: number): void {
    const cause = this.#session?.hasBegun ? 'flow control delayed the message' : 'this member had no view yet'
    const message = `not sent before this member left: ${cause} for ${waitedMs / 1000} s`
    this.#session?.giveUp(new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', message))
  }
}
