// Reads what is worth keeping of a segment that will not stay as it is.

import type { Excerpt, IsReadable, Passage } from '../../base/archive.js'
import { NOTHING } from '../../base/async.js'
import { type Disk, isDamage, isUnreadable } from '../disk.js'
import type { Segment } from '../scan.js'
import type { LogIdentity } from '../segment-files.js'
import { bytesOf, endOf, excerptOf, joined, startOf } from './excerpt.js'
import { isStub, type KeptFile, type KeptIndex, keptPath } from './kept-file.js'
import type { KeptFiles } from './kept-files.js'
import { isSamePosition, passageOf, type Span } from './span.js'
import type { SegmentSpan } from './span-index.js'

/** A smaller stub grows by the next one, so that a group without topics does not collect thousands of files. */
const STUB_BYTES = 65_536
/** A copy ends with the excerpt that brings it to this size. */
export const COPY_BYTES = 8 << 20

/** The log, as its archive sees it. */
export interface ArchivedLog {
  readonly disk: Disk
  readonly identity: LogIdentity
  readSegment(segment: Segment, at: number, length: number, into: Uint8Array): Promise<Uint8Array>
}

/** Yields undefined for a span that is damaged or unreadable. The bodies of a passage are valid until the next one. */
async function* passagesOf(
  log: ArchivedLog,
  segment: Segment,
  spans: readonly Span[],
): AsyncGenerator<Passage | undefined> {
  const memory = Buffer.allocUnsafeSlow(Math.max(...spans.map(({ bytes }) => bytes)))
  for (const span of spans) {
    const bytes = await log.readSegment(segment, span.offset, span.bytes, memory).catch(NOTHING)
    yield bytes ? passageOf(span, bytes, log.identity.salt) : undefined
  }
}

/**
 * What replaces a segment of which nobody can read a message. Undefined if it must stay as it is.
 * @param previous  the file that it follows
 */
export async function stubOf(
  log: ArchivedLog,
  segment: Segment,
  { spans }: KeptIndex,
  isReadable: IsReadable,
  previous: KeptFile | undefined,
  kept: KeptFiles,
): Promise<{ readonly excerpt: Excerpt; readonly replaced: readonly KeptFile[] } | undefined> {
  const parts: Excerpt[] = []
  for await (const passage of passagesOf(log, segment, spans)) {
    if (passage?.entries.some(entry => entry.type === 'messages' && isReadable(entry.body)) !== false) return undefined
    parts.push(excerptOf(passage, () => false))
  }
  const isGrowing = previous !== undefined && isStub(previous) && previous.bytes < STUB_BYTES
  const earlier = isGrowing ? await readStub(log.disk, previous, kept) : undefined
  if (earlier !== undefined) return { excerpt: parts.reduce(joined, earlier), replaced: [previous!] }
  const excerpt = parts.reduce(joined)
  // A reader tells the spans without messages apart by the numbers of their records, which a stub does not keep.
  return excerpt.last > excerpt.after ? { excerpt, replaced: [] } : undefined
}

/** Undefined if it is unreadable, which a reader then reports. */
async function readStub(disk: Disk, file: KeptFile, kept: KeptFiles): Promise<Excerpt | undefined> {
  try {
    const [span] = (await kept.indexOf(file)).spans
    const passage = passageOf(span, await disk.read(keptPath(file.name), span.offset, span.bytes), file.salt)
    return passage && excerptOf(passage, () => false)
  } catch (error) {
    if (isDamage(error) || isUnreadable(error)) return undefined
    throw error
  }
}

/** Yields the contents of copies of these spans, which lie in one segment. Each excerpt has a message. */
export async function* excerptsOf(
  log: ArchivedLog,
  spans: readonly SegmentSpan[],
  isReadable: IsReadable,
): AsyncGenerator<Excerpt[]> {
  if (spans.length === 0) return
  let run: Excerpt[] = []
  for await (const passage of passagesOf(log, spans[0].segment, spans)) {
    if (passage === undefined) continue
    const excerpt = excerptOf(passage, isReadable)
    const follows = run.length > 0 && isSamePosition(endOf(run.at(-1)!), startOf(excerpt))
    if (excerpt.last === excerpt.after) {
      if (follows) run.push(joined(run.pop()!, excerpt))
      continue
    }
    if (run.length > 0 && (!follows || run.reduce((sum, each) => sum + bytesOf(each), 0) >= COPY_BYTES)) {
      yield run
      run = []
    }
    run.push(excerpt)
  }
  if (run.length > 0) yield run
}
