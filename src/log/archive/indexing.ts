// Passes the blocks of a log to its `SpanIndex`: those that a start checks, and those that are written.

import { type Disk, isDamage, isGone, isUnreadable } from '../disk.js'
import type { WriterArchive } from '../log-writer.js'
import type { ScanIndex } from '../scan.js'
import type { Keeper } from './keeper.js'
import { keptPath, readKeptIndex } from './kept-file.js'
import type { SpanIndex } from './span-index.js'

const EMPTY = new Uint8Array()

export const scanIndexOf = (disk: Disk, index: SpanIndex): ScanIndex => ({
  async begin(first, salt) {
    if (first === 1) return
    const upTo = first - 1
    // Without that file, the history begins with the segments. The `Keeper` reports it if it is there, but unreadable.
    const last = await disk
      .size(keptPath(upTo))
      .then(bytes => readKeptIndex(disk, { upTo, bytes }, salt))
      .catch(error => {
        if (!isGone(error) && !isDamage(error) && !isUnreadable(error)) throw error
      })
    if (last !== undefined) index.resume(last.end, last.spans.at(-1)!.last)
  },
  add(segment, offset, { records, bytes }) {
    const place = { segment, offset, bytes }
    for (const record of records) index.add(place, record)
  },
})

export const writerArchiveOf = (index: SpanIndex, { fit }: Keeper): WriterArchive => ({
  fit,
  onBlock(place, first, entries) {
    for (const [i, { type, body }] of entries.entries())
      index.add(place, { number: first + i, type, body: body[0] ?? EMPTY })
  },
})
