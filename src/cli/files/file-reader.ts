import { createHash } from 'node:crypto'
import { type FileHandle, open } from 'node:fs/promises'
import type { DiskWatchdog } from './disk-watchdog.js'

/** Fewer and larger reads than Node's default take less CPU time. */
const CHUNK_BYTES = 262_144

export interface Digest {
  readonly size: number
  readonly sha256: string
}

/** Reads up to `bytesMax` bytes, one chunk ahead of the caller. */
export async function* chunksOf(disk: DiskWatchdog, file: FileHandle, bytesMax: number): AsyncGenerator<Buffer> {
  const readAt = async (position: number): Promise<Buffer> => {
    const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, bytesMax - position))
    if (buffer.length === 0) return buffer
    const { bytesRead } = await disk.watch(file.read(buffer, 0, buffer.length, position))
    return buffer.subarray(0, bytesRead)
  }
  let position = 0
  let chunk = await readAt(position)
  while (chunk.length > 0) {
    position += chunk.length
    const next = readAt(position)
    // It is awaited below, unless the caller needs no more.
    next.catch(() => {})
    yield chunk
    chunk = await next
  }
}

/**
 * Computes the size and checksum of a file.
 * @param progress  called with the number of bytes read so far; it may throw to stop the reading
 */
export async function digestOf(disk: DiskWatchdog, path: string, progress: (bytes: number) => void): Promise<Digest> {
  const file = await disk.watch(open(path))
  try {
    const hash = createHash('sha256')
    let size = 0
    for await (const chunk of chunksOf(disk, file, Number.POSITIVE_INFINITY)) {
      hash.update(chunk)
      size += chunk.length
      progress(size)
    }
    return { size, sha256: hash.digest('hex') }
  } finally {
    await disk.watch(file.close())
  }
}
