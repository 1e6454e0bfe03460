import type { Departure, Member, StreamReceiver } from 'tutti'
import { isSender } from './roles.js'

/** Ends a transfer whose receivers keep crashing, or keep being excluded. */
export const ATTEMPTS_MAX = 10

/** Files that a receiver lacks for the same reason. */
export interface Shortfall {
  readonly receiver: string
  readonly files: readonly string[]
  readonly reason: string
}

/** The member with one name, across exclusions and restarts. */
class Recipient {
  member: Member
  isPresent = true
  /** It has left on purpose, or is about to. Any other absent receiver may return. */
  hasQuit = false
  /** For how long it has been absent, or has not been identified. */
  missingMs = 0
  /** Why the sender has stopped waiting for this incarnation, which gets no more files. */
  stuckReason: string | undefined
  /** The incarnations of its current process. Another process with its name may have another directory. */
  incarnations: ReadonlySet<string>
  /** False while it has returned, and has not yet said which incarnations it has had. */
  isIdentified = true
  /** It has discarded a file, as a witness does. So it is offered each file once at most, and may do without. */
  isBystander = false
  /** By file: what it has answered, or that it has left before it did. */
  readonly answers = new Map<string, StreamReceiver>()

  constructor(member: Member) {
    this.member = member
    this.incarnations = new Set([member.incarnation])
  }

  answerTo(file: string): StreamReceiver | undefined {
    const answer = this.answers.get(file)
    return answer && this.incarnations.has(answer.member.incarnation) ? answer : undefined
  }

  has(file: string): boolean {
    return this.answerTo(file)?.state === 'done'
  }

  /** A refusal is final, because its cause, such as a full disk, would fail the next attempt too. */
  hasRefused(file: string): boolean {
    return this.answerTo(file)?.state === 'failed' || (this.stuckReason !== undefined && !this.has(file))
  }

  lacks(file: string): boolean {
    return this.isBystander ? this.hasRefused(file) : !this.has(file)
  }
}

/** Which receiver has which file, and so what `tutti send` does next and how it ends. */
export class Receipts {
  readonly #timeoutMs: number
  /** By name. */
  readonly #receivers = new Map<string, Recipient>()
  /** By file, in the order of sending: how often it has been sent. */
  readonly #attempts: Map<string, number>
  readonly #unreadable = new Set<string>()
  /** The files that no receiver has answered for. */
  readonly #fresh: Set<string>
  readonly #files: readonly string[]
  /** Where `next` continues in `#files`. An earlier file can become due only when the receivers change. */
  #cursors = { fresh: 0, repeat: 0 }

  /** @param timeoutMs  how long a missing receiver is awaited */
  constructor(files: readonly string[], timeoutMs: number) {
    this.#attempts = new Map(files.map(file => [file, 0]))
    this.#files = files
    this.#fresh = new Set(files)
    this.#timeoutMs = timeoutMs
  }

  /** Takes note of a view. Returns the receivers that are back under a new incarnation, and await `onIdentified`. */
  onView(members: readonly Member[], departures: readonly Departure[]): Member[] {
    this.#rewind()
    const names = new Set(members.map(({ name }) => name))
    for (const [name, receiver] of this.#receivers) {
      if (names.has(name) || !receiver.isPresent) continue
      const isGraceful = departures.some(({ member, reason }) => member.name === name && reason === 'graceful')
      // A tool such as `tutti state` has come and gone between two streams.
      if (isGraceful && receiver.answers.size === 0 && !receiver.member.voter) this.#receivers.delete(name)
      receiver.isPresent = false
      receiver.hasQuit ||= isGraceful
      receiver.missingMs = 0
    }
    return members.filter(member => this.#enter(member))
  }

  /** @param incarnations  those that the member's process has had */
  onIdentified({ name, incarnation }: Member, incarnations: readonly string[]): void {
    const receiver = this.#receivers.get(name)
    if (receiver?.member.incarnation !== incarnation) return
    receiver.incarnations = new Set([incarnation, ...incarnations])
    receiver.isIdentified = true
    this.#rewind()
  }

  quit({ name, incarnation }: Member): void {
    const receiver = this.#receivers.get(name)
    if (receiver?.member.incarnation === incarnation) receiver.hasQuit = true
  }

  onDropped({ name, incarnation }: Member, reason: string): void {
    const receiver = this.#receivers.get(name)
    if (receiver?.member.incarnation === incarnation) receiver.stuckReason = reason
  }

  /** The present receivers that were dropped, each with the reason. */
  get stuck(): [Member, string][] {
    return this.#all.flatMap(({ member, isPresent, stuckReason }) =>
      isPresent && stuckReason ? [[member, stuckReason]] : [],
    )
  }

  onTimePassed(ms: number): void {
    for (const receiver of this.#receivers.values()) {
      if (receiver.isPresent && receiver.isIdentified) continue
      receiver.missingMs += ms
      // One that does not say who it is counts as a new process.
      if (receiver.isPresent && receiver.missingMs >= this.#timeoutMs) this.onIdentified(receiver.member, [])
    }
  }

  /** Takes note of an attempt. @param answers  those of the members that were not told to skip it */
  onSent(file: string, answers: readonly StreamReceiver[]): void {
    this.#attempts.set(file, this.#attempts.get(file)! + 1)
    for (const answer of answers) {
      const { member, state } = answer
      const receiver = this.#receivers.get(member.name)
      if (receiver === undefined || receiver.has(file)) continue
      if (state === 'done' || state === 'failed') this.#fresh.delete(file)
      receiver.answers.set(file, answer)
      receiver.isBystander ||= state === 'discarded'
    }
  }

  onUnreadable(file: string): void {
    this.#unreadable.add(file)
    this.#fresh.delete(file)
  }

  /**
   * The file to send now. Repeats come last, so that one receiver does not keep the others waiting, unless nobody has
   * got the file.
   */
  get next(): string | undefined {
    const ready = this.#all.filter(({ isPresent, isIdentified, hasQuit }) => isPresent && isIdentified && !hasQuit)
    const isDue = (file: string): boolean => ready.some(receiver => this.#isDue(file, receiver))
    const [files, at] = [this.#files, this.#cursors]
    for (; at.fresh < files.length; at.fresh++)
      if (this.#fresh.has(files[at.fresh]) && isDue(files[at.fresh])) return files[at.fresh]
    for (; at.repeat < files.length; at.repeat++) if (isDue(files[at.repeat])) return files[at.repeat]
    return undefined
  }

  /** The names of the receivers that lack a file, and may yet be ready for it. */
  get awaited(): string[] {
    const mayReturn = ({ isPresent, isIdentified, hasQuit, missingMs }: Recipient): boolean =>
      !hasQuit && (isPresent ? !isIdentified : missingMs < this.#timeoutMs)
    return this.#all
      .filter(
        receiver =>
          !receiver.isBystander && mayReturn(receiver) && this.#files.some(file => this.#isDue(file, receiver)),
      )
      .map(({ member }) => member.name)
  }

  /** The incarnations that have the file, or have refused it. */
  skippers(file: string): string[] {
    return this.#all
      .filter(receiver => receiver.has(file) || receiver.hasRefused(file))
      .map(({ member }) => member.incarnation)
  }

  /** The files that a receiver lacks, or that fewer than `receiversMin` have. */
  missed(receiversMin: number): string[] {
    const all = this.#all
    const isRare = (file: string): boolean => all.filter(receiver => receiver.has(file)).length < receiversMin
    return this.#files.filter(file => isRare(file) || all.some(receiver => receiver.lacks(file)))
  }

  get shortfalls(): Shortfall[] {
    return this.#all.flatMap(receiver => {
      const byReason = new Map<string, string[]>()
      for (const file of this.#files.filter(file => receiver.lacks(file))) {
        const reason = this.#reasonOf(file, receiver)
        if (!byReason.has(reason)) byReason.set(reason, [])
        byReason.get(reason)!.push(file)
      }
      return [...byReason].map(([reason, files]) => ({ receiver: receiver.member.name, files, reason }))
    })
  }

  get #all(): Recipient[] {
    return [...this.#receivers.values()]
  }

  #rewind(): void {
    this.#cursors = { fresh: 0, repeat: 0 }
  }

  /** Returns whether the member is a known receiver with a new incarnation. */
  #enter(member: Member): boolean {
    const { name, incarnation } = member
    if (isSender(member)) return false
    const receiver = this.#receivers.get(name) ?? new Recipient(member)
    const isReborn = receiver.member.incarnation !== incarnation
    this.#receivers.set(name, receiver)
    receiver.member = member
    receiver.isPresent = true
    if (!isReborn) return false
    receiver.incarnations = new Set([incarnation])
    receiver.isIdentified = false
    receiver.hasQuit = false
    receiver.isBystander = false
    receiver.missingMs = 0
    receiver.stuckReason = undefined
    return true
  }

  #isDue(file: string, receiver: Recipient): boolean {
    if (receiver.has(file) || receiver.hasRefused(file) || this.#unreadable.has(file)) return false
    return this.#attempts.get(file)! < (receiver.isBystander ? 1 : ATTEMPTS_MAX)
  }

  #reasonOf(file: string, receiver: Recipient): string {
    const refusal = receiver.answerTo(file)?.reason ?? receiver.stuckReason
    if (refusal !== undefined) return refusal
    if (this.#unreadable.has(file)) return 'the sender could not read it'
    if (receiver.hasQuit) return 'it has left'
    if (this.#attempts.get(file)! >= ATTEMPTS_MAX) return `the sender has given up after ${ATTEMPTS_MAX} attempts`
    return `it has been out of reach for ${this.#timeoutMs / 1_000} s`
  }
}
