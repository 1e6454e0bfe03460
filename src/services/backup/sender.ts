import type { Excerpt, Position } from '../../base/archive.js'
import { copyLog } from '../../log/backup/copy.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import { chunksOf } from '../chunks.js'
import { isSelectable } from '../feed/readable.js'
import { pack } from '../msgpack/index.js'
import { type TransferFormat, TransferSender } from '../transfer-sender.js'
import type { BackupAnswer } from './messages.js'

const BATCH_BYTES = 1 << 20

export const BACKUP_TRANSFER: TransferFormat = {
  // The chunks are Buffers, whose envelope is longer than that of the empty array that measures it.
  part: part => pack(['part', part.length === 0 ? Buffer.alloc(0) : part] satisfies BackupAnswer),
  end: () => pack(['end'] satisfies BackupAnswer),
  failure: why => pack(['failed', why] satisfies BackupAnswer),
}

/** Sends a backup of this member's log to one other member. */
export class BackupSender {
  readonly #sender: TransferSender
  readonly #chunks: AsyncGenerator<Uint8Array>
  #isOver = false

  constructor(
    channel: ServiceChannel,
    to: string,
    context: MemberContext,
    hasHistory: boolean,
    checkpoints?: Checkpointer,
  ) {
    this.#sender = new TransferSender(channel, to, BACKUP_TRANSFER, () => !this.#isOver)
    this.#chunks = chunksOf(bytesOf(context, hasHistory, checkpoints), context, this.#sender.partBytes())
  }

  /** Sends the next batch. Never rejects. */
  async more(): Promise<void> {
    try {
      for (let bytes = 0; bytes < BATCH_BYTES;) {
        const { done, value } = await this.#chunks.next()
        const message = done ? BACKUP_TRANSFER.end() : BACKUP_TRANSFER.part(value)
        if (!(await this.#sender.send(message)) || done) return this.end()
        bytes += value.length
      }
      await this.#sender.send(pack(['pause'] satisfies BackupAnswer))
    } catch (error) {
      // The receiver has a timeout.
      await this.#sender.fail(error).catch(() => {})
      this.end()
    }
  }

  /** Allows the log to be trimmed again. */
  end(): void {
    this.#isOver = true
    this.#chunks.return(undefined).catch(() => {})
  }
}

async function* bytesOf(
  { journal, options, clock }: MemberContext,
  hasHistory: boolean,
  checkpoints?: Checkpointer,
): AsyncGenerator<Uint8Array> {
  if (journal === undefined) throw new Error('it keeps no log')
  if (journal.isIncomplete) throw new Error('it has not received all of the log yet')
  const release = journal.retain()
  const { archive } = journal.port
  const before = (position: Position): Promise<Excerpt | undefined> => {
    release()
    return archive!.before(position, isSelectable)
  }
  try {
    // A checkpoint that is under way may replace the file of the last one.
    await checkpoints!.idle
    yield* copyLog({
      group: options.group,
      log: journal.port,
      persisted: journal.persisted,
      timeOfDayMs: clock.timeOfDay(),
      before: hasHistory && archive !== undefined ? before : undefined,
      whenReadable: () => journal.whenWritten(journal.last),
    })
  } finally {
    release()
  }
}
