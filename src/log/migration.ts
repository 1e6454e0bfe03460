import { TuttiError } from '../base/errors.js'
import type { Disk } from './disk.js'
import type { Segment } from './scan.js'
import { DIRECTORY_VERSION, fileName, GUARD, GUARD_DRAFT, hasFormerName } from './segment.js'
import { createFile, type LogIdentity } from './segment-files.js'

/**
 * Releases up to 0.10 would take a directory without `*.log` for an empty one. The guard looks like a segment of a
 * later format to them, so they refuse the directory. It must be on disk before a `*.seg` has records, and is never
 * torn, because they would take that for damage. A segment must exist first: see `loneGuard`.
 */
export async function writeGuard(disk: Disk, identity: LogIdentity): Promise<void> {
  const file = await createFile(disk, GUARD_DRAFT, 'segment', 0, { ...identity, version: DIRECTORY_VERSION })
  await file.close()
  await disk.rename(GUARD_DRAFT, GUARD)
  await disk.sync()
}

/** A guard without a segment is what a job for `*.log` files makes of a log when it copies it. */
export const loneGuard = ({ path }: Pick<Disk, 'path'>): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG_CORRUPT',
    `${path} has the file ${GUARD}, which holds no data, but none of the log's *.seg files. ` +
      'If the directory is a copy, copy all files of the original. ' +
      `To begin with an empty log, delete ${GUARD}. That loses nothing if tutti 0.11 has left the file, ` +
      'after `tutti log --adopt` or a crash during its first start.',
  )

/**
 * Gives the segments of an earlier release their new names. The guard must be on disk. A crash can leave both kinds of
 * names, and the next start renames the rest.
 */
export async function renameSegments(disk: Disk, segments: readonly Segment[]): Promise<void> {
  const former = segments.filter(({ name }) => hasFormerName(name))
  for (const segment of former) {
    const name = fileName('segment', segment.first)
    await disk.rename(segment.name, name)
    segment.name = name
  }
  if (former.length > 0) await disk.sync()
}
