import { randomUUID } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Departure, type Group, type GroupWriteStream, type StreamReceiver, TuttiError, type View } from 'tutti'
import { abortable, onAbort } from '../../base/async.js'
import { table } from '../columns.js'
import { rateText } from '../rates.js'
import type { Checksums } from './checksums.js'
import type { DiskWatchdog } from './disk-watchdog.js'
import type { FileMeta, OfferMeta, RepeatMeta } from './file-meta.js'
import { chunksOf, type Digest } from './file-reader.js'
import { Offer } from './offer.js'
import type { TransferProgress } from './progress.js'
import { Receipts } from './receipts.js'
import { incarnationsOf, isSender, onAnswer, onGoodbye, TICK_MS } from './roles.js'
import type { SourceFile } from './source-files.js'

export interface SenderOptions {
  readonly sources: readonly SourceFile[]
  readonly checksums: Checksums
  readonly disk: DiskWatchdog
  readonly progress: TransferProgress
  readonly receiversMin: number
  /** How long to wait for a receiver that is out of reach, and for a hung disk. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

const OUTCOMES: Readonly<Record<StreamReceiver['state'], string>> = {
  done: 'has it',
  discarded: 'does not receive files',
  failed: 'failed',
  left: 'left before it had confirmed the file',
  reading: 'has not confirmed the file',
}

/** Sends each file until all receivers have it, or are gone. */
export class FileSender {
  readonly #group: Group
  readonly #options: SenderOptions
  readonly #progress: TransferProgress
  readonly #receipts: Receipts
  readonly #id = randomUUID()
  /** The running stream, whose number is `#offers`. */
  #offer: Offer | undefined
  #offers = 0
  #unwatch = (): void => {}

  constructor(group: Group, options: SenderOptions) {
    const { sources, timeoutMs, progress } = options
    this.#group = group
    this.#options = options
    this.#progress = progress
    this.#receipts = new Receipts(
      sources.map(({ name }) => name),
      timeoutMs,
    )
  }

  /** @throws TuttiError unless every receiver has every file */
  async run(): Promise<void> {
    this.#onView(this.#group.view, [])
    this.#group.on('view', (view, { departures }) => this.#onView(view, departures))
    // An exclusion can abort the signal before the last view's event.
    this.#group.on('excluded', () => this.#receipts.onView([], []))
    onGoodbye(this.#group, receiver => this.#receipts.quit(receiver))
    onAnswer(this.#group, (receiver, offer, isNeeded) => {
      if (offer === this.#offers) this.#offer?.onAnswer(receiver, isNeeded)
    })
    const ticks = setInterval(() => this.#onTick(), TICK_MS)
    await this.#sendAll().finally(() => clearInterval(ticks))
    for (const { receiver, files, reason } of this.#receipts.shortfalls)
      this.#progress.notice(`${receiver} has not confirmed ${files.join(', ')}: ${reason}`)
    const missed = this.#receipts.missed(this.#options.receiversMin)
    if (missed.length > 0) throw new TuttiError('ERR_TUTTI_STREAM', `not every receiver has ${missed.join(', ')}`)
  }

  #onTick(): void {
    this.#receipts.onTimePassed(TICK_MS)
    this.#offer?.onTick(names =>
      this.#progress.notice(`waiting: for ${names.join(', ')} to check for a copy of the file`),
    )
  }

  #onView({ members }: View, departures: readonly Departure[]): void {
    // This member may be excluded, and gives up a view that has no quorum. All receivers are then out of its reach.
    this.#unwatch()
    this.#unwatch = onAbort(this.#group.signal, () => this.#receipts.onView([], []))
    for (const member of this.#receipts.onView(members, departures))
      void incarnationsOf(this.#group, member).then(incarnations => this.#receipts.onIdentified(member, incarnations))
  }

  async #sendAll(): Promise<void> {
    const { signal } = this.#options
    const sources = new Map(this.#options.sources.map(source => [source.name, source]))
    let shown = ''
    for (;;) {
      signal.throwIfAborted()
      const { next } = this.#receipts
      const awaited = next === undefined ? this.#receipts.awaited.join(', ') : ''
      if (next !== undefined) await this.#attempt(sources.get(next)!)
      else if (awaited === '') return
      else {
        if (awaited !== shown)
          this.#progress.notice(`waiting: up to ${this.#options.timeoutMs / 1_000} s for ${awaited} to return`)
        await sleep(TICK_MS)
      }
      shown = awaited
    }
  }

  async #attempt(source: SourceFile): Promise<void> {
    const { checksums, disk, timeoutMs } = this.#options
    try {
      const digest = await checksums.of(source, timeoutMs)
      // Receivers never hear of a file that has vanished.
      const file = await this.#onDisk(() => disk.watch(open(source.path)))
      try {
        await this.#send(source, file, digest)
      } finally {
        // On a hung disk, this ends only after the last read.
        disk.watch(file.close()).catch(({ message }) => this.#progress.notice(`${source.path}: ${message}`))
      }
    } catch (error) {
      this.#options.signal.throwIfAborted()
      if (error instanceof TuttiError) throw error
      this.#receipts.onUnreadable(source.name)
      this.#progress.notice(`${source.path} cannot be read: ${(error as Error).message}`)
    }
  }

  /** Stops waiting for `work` at an interruption, or if this member's disk hangs. */
  #onDisk<T>(work: () => Promise<T>): Promise<T> {
    const { disk, timeoutMs, signal } = this.#options
    return abortable(disk.guard(timeoutMs, work), signal)
  }

  async *#read(file: FileHandle, size: number): AsyncGenerator<Buffer> {
    const chunks = chunksOf(this.#options.disk, file, size)
    for (;;) {
      const { done, value } = await this.#onDisk(() => chunks.next())
      if (done) return
      yield value
    }
  }

  async #send({ name, mode }: SourceFile, file: FileHandle, { size, sha256 }: Digest): Promise<void> {
    const { signal, timeoutMs } = this.#options
    signal.throwIfAborted()
    const startMs = performance.now()
    const skip = this.#receipts.skippers(name)
    const meta = { name, size, sha256, mode, transfer: this.#id, skip, offer: ++this.#offers, timeoutMs }
    const stream = this.#group.createWriteStream(meta satisfies FileMeta & RepeatMeta & OfferMeta)
    const offer = new Offer(this.#group, stream, skip, timeoutMs)
    this.#offer = offer
    // A program may ignore `skip`.
    for (const [member, reason] of this.#receipts.stuck) offer.drop(member, reason)
    // Unlike the option `signal`, this gives the receivers the reason.
    const detach = onAbort(signal, () => stream.destroy(signal.reason))
    // Of a growing file, such as a log, send only the part that the checksum covers.
    const sending = pipeline(offer.whileNeeded(this.#read(file, size)), stream).catch(error => {
      // The report names the receivers that lack the file, and the receipts decide whether to send it again.
      if (!stream.isConcluded) throw error
    })
    try {
      await this.#progress.during({ label: name, size, bytes: () => slowestOf(stream) }, sending)
      const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
      this.#progress.result(`${name}: ${rateText(size)} in ${seconds} s, SHA-256 ${sha256}`)
    } catch (error) {
      this.#progress.result(`${name}: stopped after ${rateText(stream.bytesWritten)} of ${rateText(size)}`)
      if ((error as TuttiError).code !== 'ERR_TUTTI_STREAM') throw error
      this.#progress.notice('all receivers have exited, or this member has lost contact with them')
    } finally {
      detach()
      this.#offer = undefined
      for (const [member, reason] of offer.dropped) this.#receipts.onDropped(member, reason)
      const answers = stream.receivers.filter(({ member }) => !isSender(member) && !skip.includes(member.incarnation))
      this.#receipts.onSent(name, answers)
      this.#report(answers)
    }
  }

  #report(answers: readonly StreamReceiver[]): void {
    const rows = answers.map(({ member, state, reason }) => [
      member.name,
      OUTCOMES[state] + (reason ? `: ${reason}` : ''),
    ])
    if (rows.length > 0) for (const line of table(rows)) this.#progress.result(`  ${line}`)
  }
}

/** The bytes that the slowest receiver has read. */
const slowestOf = ({ receivers, bytesWritten }: GroupWriteStream): number =>
  Math.min(bytesWritten, ...receivers.filter(({ state }) => state === 'reading').map(({ bytesRead }) => bytesRead))
