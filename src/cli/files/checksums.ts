import { type Digest, digestOf } from './file-meta.js'
import type { TransferProgress } from './progress.js'
import type { SourceFile } from './source-files.js'

interface Checksum {
  bytes: number
  readonly digest: Promise<Digest>
}

/** The checksums of the files to send. Each is computed while the member joins, or while it sends the previous file. */
export class Checksums {
  readonly #sources: readonly SourceFile[]
  readonly #progress: TransferProgress
  readonly #signal: AbortSignal
  readonly #begun = new Map<SourceFile, Checksum>()

  constructor(sources: readonly SourceFile[], progress: TransferProgress, signal: AbortSignal) {
    this.#sources = sources
    this.#progress = progress
    this.#signal = signal
    this.#begin(sources[0])
  }

  async of(source: SourceFile): Promise<Digest> {
    const checksum = this.#begin(source)
    const task = { label: `checksum of ${source.name}`, size: source.size, bytes: () => checksum.bytes }
    const digest = await this.#progress.during(task, checksum.digest)
    const next = this.#sources[this.#sources.indexOf(source) + 1]
    if (next !== undefined) this.#begin(next)
    return digest
  }

  #begin(source: SourceFile): Checksum {
    const checksum: Checksum = this.#begun.get(source) ?? {
      bytes: 0,
      digest: digestOf(source.path, this.#signal, bytes => {
        checksum.bytes = bytes
      }),
    }
    // The digest is awaited later, when it is the file's turn.
    checksum.digest.catch(() => {})
    this.#begun.set(source, checksum)
    return checksum
  }
}
