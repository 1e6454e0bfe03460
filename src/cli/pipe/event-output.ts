import { once } from 'node:events'
import type { Writable } from 'node:stream'
import { LRUCache } from 'lru-cache'
import type { Member, Message, TuttiError } from 'tutti'
import { mayHaveLargeInteger } from '../json.js'
import { LineBatch } from '../line-batch.js'
import { eventLine, messageLine, senderFields, toldLine } from './codec.js'

/** How often `flushed` checks whether the reader still reads. */
const CHECK_MS = 100

/** Writes events as JSON lines, numbered from 1, in the order of the calls. */
export class EventOutput {
  /** Rejects when the output cannot be written any more, for example because its reader has closed it. */
  readonly readerGone: Promise<never>
  readonly #stream: Writable
  #n = 0
  /** Number of the last message. */
  messageN = 0
  readonly indexes = new IndexMap()
  readonly numbers = new PrintedNumbers()
  readonly #batch = new LineBatch(text => this.#write(text))
  #batchAtMs = 0
  #error: Error | null = null
  /** When the reader last read a batch, or had nothing left to read. */
  #readAtMs = 0
  #senders = new Map<Member, string>()
  #sendersView = 0
  readonly #onRead = (error?: Error | null): void => {
    this.#error ??= error ?? null
    this.#readAtMs = performance.now()
  }

  constructor(stream: Writable) {
    this.#stream = stream
    this.readerGone = new Promise((_, reject) => {
      stream.on('error', error => {
        this.#error = error
        reject(error)
      })
    })
    this.readerGone.catch(() => {})
  }

  /** Number of the last event. */
  get n(): number {
    return this.#n
  }

  event(event: string, fields: object = {}): void {
    const line = eventLine(event, ++this.#n, this.#time(), fields)
    if (mayHaveLargeInteger(line)) this.numbers.note(fields)
    this.#batch.add(line)
  }

  /** Writes an `error` event, with the id of the command that has failed. */
  failure({ code, message }: Pick<TuttiError, 'code' | 'message'>, id?: string): void {
    this.event('error', { code, message, id })
  }

  /** Writes an event that replaces the program's state with the state after message `index`. */
  replacement(event: 'restore' | 'reset', index: number, fields?: object): void {
    this.event(event, fields)
    this.indexes.replace(this.#n, index)
  }

  message(message: Message): void {
    const { type, view } = message
    if (view !== this.#sendersView) {
      this.#sendersView = view
      this.#senders.clear()
    }
    const sender = this.#senders.get(message.from) ?? this.#meet(message.from)
    const n = ++this.#n
    this.messageN = n
    if (message.index !== undefined) this.indexes.add(n, message.index)
    const t = this.#time()
    this.#batch.add(type === 'told' ? toldLine(n, t, sender, message) : messageLine(n, t, sender, message))
  }

  /** The error after which nothing can be written any more. */
  get error(): NodeJS.ErrnoException | null {
    return this.#error
  }

  /** Whether the reader is behind. Then the caller should await `drained` before it writes more. */
  get isFull(): boolean {
    return this.#error !== null || this.#stream.writableNeedDrain
  }

  get unreadBytes(): number {
    return this.#stream.writableLength
  }

  /** Resolves when the reader has caught up; rejects if the output is closed. */
  async drained(): Promise<void> {
    if (this.#error !== null) throw this.#error
    if (this.#stream.writableNeedDrain) await once(this.#stream, 'drain')
  }

  /**
   * Resolves to true when the reader has read everything, or has closed the output. Resolves to false when it has read
   * nothing for `standstillMs`, counted from its last read, or has not read everything within `limitMs`.
   */
  flushed(standstillMs: number, limitMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    this.#batch.flush()
    return new Promise(resolve => {
      const startMs = performance.now()
      const watch = setInterval(() => {
        const nowMs = performance.now()
        if (nowMs - this.#readAtMs >= standstillMs || nowMs - startMs >= limitMs) settle(false)
      }, CHECK_MS)
      const settle = (isRead: boolean) => {
        clearInterval(watch)
        resolve(isRead)
      }
      this.#stream.write('', () => settle(true))
    })
  }

  #meet(from: Member): string {
    const sender = senderFields(from, this.#sendersView)
    this.#senders.set(from, sender)
    return sender
  }

  /** Milliseconds since this process started. The clock is read once for each batch, not for each line. */
  #time(): number {
    if (this.#batch.isEmpty) this.#batchAtMs = Math.round(performance.now() * 1000) / 1000
    return this.#batchAtMs
  }

  #write(text: string): void {
    if (this.#error !== null) return
    if (this.#stream.writableLength === 0) this.#onRead()
    this.#stream.write(text, this.#onRead)
  }
}

interface Run {
  readonly n: number
  readonly index: number
  count: number
}

/** Old events have to be forgotten when a program never writes a checkpoint. */
const RUNS_MAX = 100_000

/**
 * Maps the numbers of events to the indexes of messages. Usually both rise by one, so a run of messages needs one
 * entry.
 */
class IndexMap {
  #runs: Run[] = []
  /** The number of the last event that replaced the program's state. */
  replacedN = 0

  /** Records that event `n` replaces the program's state with the state after message `index`. */
  replace(n: number, index: number): void {
    this.replacedN = n
    this.#runs = [{ n, index, count: 1 }]
  }

  /** Records that event `n` carries the message with this index. */
  add(n: number, index: number): void {
    const last = this.#runs.at(-1)
    if (last !== undefined && last.n + last.count === n && last.index + last.count === index) last.count++
    else this.#runs.push({ n, index, count: 1 })
    if (this.#runs.length > RUNS_MAX) this.#runs.shift()
  }

  /** Returns the index of the last message up to event `n`, or 0 if there is none. */
  upTo(n: number): number {
    const run = this.#runs.findLast(run => run.n <= n)
    return run === undefined ? 0 : run.index + Math.min(n - run.n, run.count - 1)
  }

  /** Forgets the events before `n`. */
  forget(n: number): void {
    const at = this.#runs.findLastIndex(run => run.n <= n)
    if (at > 0) this.#runs.splice(0, at)
  }
}

const NUMBERS_MAX = 100_000

/**
 * The numbers beyond 2^53 that a pipe has recently printed. In JSON, such a number looks like an exact integer
 * (../json.ts). A program that writes back what it has read would otherwise change the one into the other.
 */
class PrintedNumbers {
  /** Few pipes ever print such a number, and the cache allocates its full size at once. */
  #digits: LRUCache<string, true> | undefined

  /** Notes the fields of an event. If a number and an exact integer have the same digits, the later one counts. */
  note(fields: object): void {
    JSON.stringify(fields, (_key, value: unknown) => {
      if (typeof value === 'bigint') return void this.#digits?.delete(String(value))
      if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
        this.#digits ??= new LRUCache({ max: NUMBERS_MAX })
        this.#digits.set(String(value), true)
      }
      return value
    })
  }

  readonly has = (digits: string): boolean => this.#digits?.get(digits) === true
}
