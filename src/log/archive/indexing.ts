// Passes the blocks of a log to its `SpanIndex`: those that a start checks, and those that are written.

import { type Disk, isDamage, isGone, isUnreadable } from '../disk.js'
import type { WriterArchive } from '../log-writer.js'
import type { ScanIndex } from '../scan.js'
import type { Keeper } from './keeper.js'
import { keptName, keptPath, readKeptIndex } from './kept-file.js'
import type { SpanIndex } from './span-index.js'

export const scanIndexOf = (disk: Disk, index: SpanIndex): ScanIndex => ({
  async begin(first, salt) {
    if (first === 1) return
    // Without such a file, the spans begin with the first view. The `Keeper` reports one that is unreadable.
    for (const name of [keptName(first - 1, 'kept'), keptName(first - 1, 'stub')]) {
      try {
        const [file, { end }] = await readKeptIndex(disk, { name, bytes: await disk.size(keptPath(name)) })
        if (file.salt === salt) return index.resume(end)
      } catch (error) {
        if (!isGone(error) && !isDamage(error) && !isUnreadable(error)) throw error
      }
    }
  },
  add(segment, offset, { records, bytes }) {
    const place = { segment, offset, bytes }
    for (const { number, type, body } of records) index.add(place, number, { type, body: [body] })
  },
})

export const writerArchiveOf = (index: SpanIndex, { fit }: Keeper): WriterArchive => ({
  fit,
  onBlock(place, first, entries) {
    for (const [i, entry] of entries.entries()) index.add(place, first + i, entry)
  },
})
