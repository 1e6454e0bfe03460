import { abortable } from '../../base/async.js'
import type { DiskWatchdog } from './disk-watchdog.js'
import { type Digest, digestOf } from './file-reader.js'
import type { TransferProgress } from './progress.js'
import type { SourceFile } from './source-files.js'

interface Checksum {
  bytes: number
  readonly digest: Promise<Digest>
}

/** The checksums of the files to send. Each is computed while the member joins, or while it sends the previous file. */
export class Checksums {
  readonly #successors: ReadonlyMap<SourceFile, SourceFile | undefined>
  readonly #disk: DiskWatchdog
  readonly #progress: TransferProgress
  readonly #signal: AbortSignal
  readonly #begun = new Map<SourceFile, Checksum>()

  constructor(sources: readonly SourceFile[], disk: DiskWatchdog, progress: TransferProgress, signal: AbortSignal) {
    this.#successors = new Map(sources.map((source, i) => [source, sources[i + 1]]))
    this.#disk = disk
    this.#progress = progress
    this.#signal = signal
    this.#begin(sources[0])
  }

  async of(source: SourceFile, timeoutMs: number): Promise<Digest> {
    const task = {
      label: `checksum of ${source.name}`,
      size: source.size,
      bytes: () => this.#begun.get(source)?.bytes ?? 0,
    }
    const computing = this.#disk.guard(timeoutMs, () => this.#begin(source).digest)
    const digest = await this.#progress.during(task, abortable(computing, this.#signal))
    const next = this.#successors.get(source)
    if (next !== undefined) this.#begin(next)
    return digest
  }

  #begin(source: SourceFile): Checksum {
    const checksum: Checksum = this.#begun.get(source) ?? {
      bytes: 0,
      digest: digestOf(this.#disk, source.path, bytes => {
        this.#signal.throwIfAborted()
        checksum.bytes = bytes
      }),
    }
    // The digest is awaited later, when it is the file's turn.
    checksum.digest.catch(() => {})
    this.#begun.set(source, checksum)
    return checksum
  }
}
