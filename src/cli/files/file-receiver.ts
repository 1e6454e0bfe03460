import { randomUUID } from 'node:crypto'
import type { Group, GroupReadStream, TuttiError } from 'tutti'
import { onAbort } from '../../base/async.js'
import { rateText } from '../rates.js'
import type { FileCount, IncomingFile } from './file-count.js'
import { fileMetaOf, offerMetaOf, repeatMetaOf } from './file-meta.js'
import type { FileStore, StoredFile } from './file-store.js'
import type { TransferProgress } from './progress.js'
import { answerOffer, answerWithIncarnations, isSender, sayGoodbye, TICK_MS, TIMEOUT_SECONDS } from './roles.js'

export interface ReceiverOptions {
  readonly store: FileStore
  readonly progress: TransferProgress
  readonly count: FileCount | undefined
  /** With a count: how long to wait for the sender of an interrupted file. */
  readonly timeoutMs: number
  /** The incarnations that this process has had in earlier groups. */
  readonly incarnations: string[]
}

/**
 * Why a receiver has left its group. 'stranded': it was excluded, and the others have ended since. An excluded member
 * founds no group, and neither does a sender, so the two would wait for each other.
 */
export type Ending = 'asked' | 'failed' | 'stranded'

/** Stores the streams of a group as files. */
export class FileReceiver {
  readonly #group: Group
  readonly #options: ReceiverOptions
  readonly #progress: TransferProgress
  readonly #transfers = new Set<Promise<void>>()
  /** For how long the senders of interrupted files have been away. */
  #waitedMs = 0
  #finish = (_: Ending): void => {}

  constructor(group: Group, options: ReceiverOptions) {
    this.#group = group
    this.#options = options
    this.#progress = options.progress
  }

  /** Resolves when this member has left and no temporary file remains, except on a hung disk. */
  async run(interrupted: AbortSignal): Promise<Ending> {
    const group = this.#group
    const { count, incarnations } = this.#options
    answerWithIncarnations(group, incarnations)
    group.on('stream', stream => this.#begin(stream))
    group.on('view', () => {})
    group.on('error', ({ message }) => this.#progress.notice(message))
    const ticks = count && setInterval(() => this.#finishIfCounted(TICK_MS), TICK_MS)
    const detach = onAbort(interrupted, () => this.#finish('asked'))
    const ending = await new Promise<Ending>(resolve => {
      this.#finish = resolve
      group.once('left', () => resolve('failed'))
      group.on('waiting', ({ reason }) => reason === 'search' && group.internals.continuesApart && resolve('stranded'))
    })
    detach()
    clearInterval(ticks)
    if (ending === 'asked') sayGoodbye(group)
    // Leaving times out while another member stalls, which takes nothing away from the stored files.
    await group.leave().catch(({ message }) => this.#progress.notice(message))
    await Promise.all(this.#transfers)
    return ending
  }

  #begin(stream: GroupReadStream): void {
    const { count } = this.#options
    const { from, meta } = stream
    const { signal, self } = this.#group
    const repeat = isSender(from) ? repeatMetaOf(meta) : undefined
    if (repeat?.skip.includes(self.incarnation)) return void stream.destroy()
    const name = typeof meta.name === 'string' ? meta.name : 'a stream'
    const incoming: IncomingFile = {
      id: `${typeof meta.sha256 === 'string' ? meta.sha256.toLowerCase() : randomUUID()} ${name}`,
      sender: from.name,
    }
    // The stream may fail before the store reads it. The store still gets the error when it does.
    stream.on('error', () => {})
    if (count?.admit(incoming) === false) return void stream.destroy(new Error('it has reached its --count of files'))
    const transfer: Promise<void> = stream
      .waitUntil(this.#receive(stream))
      .then(
        ({ path, size, sha256, isNew }) => {
          const isHeard =
            !signal.aborted && this.#group.view.members.some(({ incarnation }) => incarnation === from.incarnation)
          count?.onEnded(incoming, { isStored: true, isInterrupted: repeat !== undefined && !isHeard })
          this.#progress.result(
            `${path}: ${rateText(size)} from ${from.name}, ${isNew ? '' : 'already here, '}SHA-256 ${sha256}`,
          )
        },
        ({ code, message }: TuttiError) => {
          count?.onEnded(incoming, {
            isStored: false,
            isInterrupted: repeat !== undefined && code === 'ERR_TUTTI_STREAM',
          })
          this.#progress.notice(`${name} from ${from.name} is not stored: ${message}`)
        },
      )
      .finally(() => {
        this.#transfers.delete(transfer)
        this.#waitedMs = 0
        this.#finishIfCounted(0)
      })
    this.#transfers.add(transfer)
  }

  #finishIfCounted(passedMs: number): void {
    const { count, timeoutMs } = this.#options
    const awaited = count?.awaited
    if (awaited === undefined || this.#transfers.size > 0) return
    if (awaited.length === 0 || this.#waitedMs >= timeoutMs) return this.#finish('asked')
    const { internals, view } = this.#group
    // A command that is run again has another name, unless it was given one.
    const isBack = internals.reachesQuorum && view.members.some(isSender)
    this.#waitedMs = isBack ? 0 : this.#waitedMs + passedMs
    if (this.#waitedMs === TICK_MS)
      this.#progress.notice(`waiting: up to ${timeoutMs / 1_000} s for ${awaited.join(', ')} to return`)
  }

  async #receive(source: GroupReadStream): Promise<StoredFile> {
    const meta = fileMetaOf(source.meta)
    const offered = isSender(source.from) ? offerMetaOf(source.meta) : undefined
    let bytes = 0
    const storing = this.#options.store.store({
      source,
      meta,
      timeoutMs: offered?.timeoutMs ?? 1_000 * TIMEOUT_SECONDS,
      answer: isNeeded => {
        // An answer is lost only if the two members part, which fails the stream too.
        if (offered) answerOffer(this.#group, source.from, offered.offer, isNeeded).catch(() => {})
      },
      onProgress: sofar => {
        bytes = sofar
      },
    })
    return this.#progress.during({ label: meta.name, size: meta.size, bytes: () => bytes }, storing)
  }
}
