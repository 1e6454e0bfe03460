import type { Group, GroupWriteStream, Member } from 'tutti'
import { answersOffers, isSender, TICK_MS } from './roles.js'

/** A receiver that has every byte may still sync or compare the file, which it cannot report. It gets 1 s per MB. */
const FINISHING_BYTES_PER_MS = 1_000

const NOTICE_MS = 2_000

/**
 * One stream of `tutti send`, whose bytes flow only while a receiver needs them.
 *
 * `tutti receive` says whether it needs them, and fails its stream if its disk hangs. Other programs do neither.
 * So they need the bytes as long as they read, and the sender drops those that hold the stream up.
 */
export class Offer {
  /** The receivers for which the stream no longer waits, each with the reason. */
  readonly dropped = new Map<Member, string>()
  readonly #group: Group
  readonly #stream: GroupWriteStream
  readonly #timeoutMs: number
  /** By incarnation: whether the receiver needs the bytes. */
  readonly #answers: Map<string, boolean>
  /** By incarnation: for how long the receiver has held the stream up, without reading on. */
  readonly #stalls = new Map<string, { readonly bytesRead: number; readonly ms: number }>()
  #undecidedMs = 0
  #wake = (): void => {}

  /** @param skip  the incarnations that were told to skip the stream */
  constructor(group: Group, stream: GroupWriteStream, skip: readonly string[], timeoutMs: number) {
    this.#group = group
    this.#stream = stream
    this.#timeoutMs = timeoutMs
    this.#answers = new Map(skip.map(incarnation => [incarnation, false]))
    stream.onReceivers = () => this.#wake()
    stream.once('close', () => this.#wake())
  }

  /** Passes chunks on until nobody needs them. The stream then ends early, and its receivers confirm their own copy. */
  async *whileNeeded(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      while (!this.#stream.destroyed && this.#undecided.length > 0)
        await new Promise<void>(resolve => {
          this.#wake = resolve
        })
      if (!this.#isNeeded) return
      yield chunk
    }
  }

  /** The receivers for whose answer the bytes wait. */
  get #undecided(): Member[] {
    if (this.#isNeeded) return []
    // A member may still join before the stream starts, so no answer settles the matter until then.
    return this.#readers.filter(({ incarnation }) => !(this.#hasStarted && this.#answers.has(incarnation)))
  }

  onAnswer({ incarnation }: Member, isNeeded: boolean): void {
    this.#answers.set(incarnation, isNeeded)
    this.#wake()
  }

  /** @param waiting  called once, with the receivers whose answer takes long */
  onTick(waiting: (names: string[]) => void): void {
    const names = this.#hasStarted ? this.#undecided.map(({ name }) => name) : []
    if (names.length > 0) {
      this.#undecidedMs += TICK_MS
      if (this.#undecidedMs === NOTICE_MS) waiting(names)
    }
    if (this.#hasStarted && this.#group.internals.reachesQuorum) this.#dropStalled()
  }

  #dropStalled(): void {
    const { laggards, writableEnded, writableLength, bytesWritten } = this.#stream
    const finishingMs = writableEnded && writableLength === 0 ? bytesWritten / FINISHING_BYTES_PER_MS : 0
    // A stalled process can delay everybody's reports until it is excluded.
    const patienceMs = this.#group.internals.failureTimeoutMs + this.#timeoutMs + finishingMs
    for (const { member, bytesRead } of laggards) {
      if (answersOffers(member)) continue
      const last = this.#stalls.get(member.incarnation)
      const stall = { bytesRead, ms: last?.bytesRead === bytesRead ? last.ms + TICK_MS : 0 }
      this.#stalls.set(member.incarnation, stall)
      if (stall.ms >= patienceMs) this.drop(member, `it has made no progress for ${Math.round(stall.ms / 1_000)} s`)
    }
  }

  drop(member: Member, reason: string): void {
    this.dropped.set(member, reason)
    this.#stream.drop(member, reason)
  }

  get #isNeeded(): boolean {
    // A dropped receiver may read on, and must not take a stream that ends early for the file.
    if (this.dropped.size > 0) return true
    return this.#readers.some(member => !answersOffers(member) || this.#answers.get(member.incarnation))
  }

  /** A sender has no vote, so its view always has another member. */
  get #hasStarted(): boolean {
    return this.#stream.receivers.length > 0
  }

  get #readers(): Member[] {
    const reading = this.#stream.receivers.filter(({ state }) => state === 'reading').map(({ member }) => member)
    return (this.#hasStarted ? reading : this.#group.view.members).filter(member => !isSender(member))
  }
}
