import type { Disk } from './disk.js'
import type { Segment } from './scan.js'
import { DIRECTORY_VERSION, fileName, GUARD, GUARD_DRAFT, hasFormerName } from './segment.js'
import { createFile, type LogIdentity } from './segment-files.js'

/**
 * Releases up to 0.10 would take a directory without `*.log` for an empty one. The guard looks like a segment of a
 * later format to them, so they refuse the directory. It must be on disk before the first `*.seg`, and is never torn,
 * because they would take that for damage.
 */
export async function writeGuard(disk: Disk, identity: LogIdentity): Promise<void> {
  const file = await createFile(disk, GUARD_DRAFT, 'segment', 0, { ...identity, version: DIRECTORY_VERSION })
  await file.close()
  await disk.rename(GUARD_DRAFT, GUARD)
  await disk.sync()
}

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
