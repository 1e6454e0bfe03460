import { isRunning, type Reader } from '../../base/reader.js'
import type { MemberContext } from '../../runtime/context.js'

/** A reader that takes no message for this long may itself be waiting for `leave`. */
const STALL_MS = 1_000
/** A loop that has taken all its messages, and has not asked for another one for this long, is probably not running. */
const ABANDONED_MS = 10_000
const POLL_MS = 5

const REMEDY =
  '`leave` waits up to 5 s for a reader, and 1 s for each message. Handle the messages faster, or wait for them ' +
  'before you call `leave`. Do not await `leave` inside the loop or callback'

/** The messages that a reader which is behind has certainly not handled. A loop may have finished its current one. */
const unhandledBy = ({ unread, isCallback }: Reader): number => unread + (isCallback ? 1 : 0)

/**
 * The readers of a member, which catch up while it leaves. They keep receiving meanwhile: a message whose `publish` has
 * resolved may still be on its way to them, and a reader may be waiting for a reply.
 */
export class ReaderRegistry {
  /** False if the process itself waits for its readers once the member has left. */
  areAwaited = true
  readonly #context: MemberContext
  readonly #sources = new Set<() => Iterable<Reader>>()
  /** The readers that have yet to catch up, and when each last got further. */
  readonly #behind = new Map<Reader, { readonly progress: number; readonly atMs: number }>()
  readonly #reported = new WeakSet<Reader>()
  /** The reader that has called `leave` at its last message. It probably awaits that call. */
  #caller: Reader | undefined

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** @param source  lists some of the current readers  @returns a function that removes it */
  add(source: () => Iterable<Reader>): () => void {
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  get hasSubscriptions(): boolean {
    return this.#all.some(({ kind }) => kind === 'subscription')
  }

  onExcludedAsSlow(): void {
    for (const reader of this.#all) reader.onExcludedAsSlow?.()
  }

  /** Must be called within the application's call of `leave`. */
  onLeave(): void {
    this.#caller = this.#all.find(reader => isRunning(reader) && reader.unread === 0)
  }

  /** Resolves when each reader has caught up once, or has stalled. Returns undefined if none is behind. */
  catchUp(): Promise<void> | undefined {
    this.findBehind()
    if (this.#behind.size === 0) return undefined
    return new Promise(resolve => void this.#context.nextTurn().then(() => this.#poll(resolve)))
  }

  /** Like `catchUp`, for a member that has closed. Its driver has no timers any more, so this uses the clock's. */
  async finish(untilMs: number): Promise<void> {
    const { clock } = this.#context
    this.findBehind()
    while (this.#pollProgress() && clock.now() < untilMs)
      await new Promise<void>(resolve => clock.arm(clock.now() + POLL_MS, resolve))
    this.reportBehind()
  }

  /** Notes the readers to wait for. They stay noted if their source stops listing them. */
  findBehind(): void {
    if (!this.areAwaited) return
    const atMs = this.#context.clock.now()
    for (const reader of this.#all) {
      if (!reader.isBehind || reader === this.#caller || this.#behind.has(reader)) continue
      const isAbandoned = unhandledBy(reader) === 0 && atMs - reader.tookLastAtMs > ABANDONED_MS
      if (!isAbandoned) this.#behind.set(reader, { progress: reader.progress, atMs })
    }
  }

  /** Warns of the awaited readers that have unhandled messages. Each reader gets one warning. */
  reportBehind(): void {
    for (const reader of this.#behind.keys()) {
      const count = reader.isBehind && !this.#reported.has(reader) ? unhandledBy(reader) : 0
      if (count === 0) continue
      this.#reported.add(reader)
      const messages = `${count} unhandled message${count > 1 ? 's' : ''} of ${reader.subject}`
      this.#context.reporter.warn('TUTTI_MESSAGES_DROPPED', `this member is leaving with ${messages}. ${REMEDY}`)
    }
  }

  get #all(): Reader[] {
    return [...this.#sources].flatMap(source => [...source()])
  }

  #poll(done: () => void): void {
    if (!this.#pollProgress()) done()
    // A stalled reader can still catch up while the member waits for other work.
    if (this.#behind.size > 0) this.#context.driver.after(POLL_MS, () => this.#poll(done))
  }

  /** Forgets the readers that have caught up. Returns whether one of the others is still getting further. */
  #pollProgress(): boolean {
    const nowMs = this.#context.clock.now()
    for (const [reader, { progress }] of this.#behind) {
      if (!reader.isBehind) this.#behind.delete(reader)
      else if (reader.progress !== progress) this.#behind.set(reader, { progress: reader.progress, atMs: nowMs })
    }
    return [...this.#behind.values()].some(({ atMs }) => nowMs - atMs < STALL_MS)
  }
}
