import { TuttiError } from '../base/errors.js'
import type { DiskEntry } from './disk.js'
import { numberIn } from './segment.js'

/** Such as `0000000000000001.log.gz`, `….log.1` or `….seg-20270105`. */
const NAME = /^(\d{16}\.[a-z]+)[._-]/

export const ROTATION_REMEDY = 'The directory holds data, so keep log rotation and cleanup jobs away from it.'

/** What a job for log rotation has made of a segment. */
export interface RotatedFile {
  readonly name: string
  /** The name of that segment, and its first record. */
  readonly original: string
  readonly first: number
}

export const rotatedFiles = (entries: readonly DiskEntry[]): RotatedFile[] =>
  entries.flatMap(({ name }) => {
    const [, original = ''] = NAME.exec(name) ?? []
    const first = numberIn('segment', original)
    return first === undefined ? [] : [{ name, original, first }]
  })

/** The error for a log that has lost a segment to rotation. Without its last segments, a log looks merely older. */
export function missingSegment(
  path: string,
  rotated: readonly RotatedFile[],
  { segments, last }: { readonly segments: readonly { readonly first: number }[]; readonly last: number },
): TuttiError | undefined {
  const isPresent = (first: number): boolean => segments.some(segment => segment.first === first)
  const moved = rotated.find(({ first }) => segments.length === 0 || (first === last + 1 && !isPresent(first)))
  if (moved === undefined) return undefined
  return new TuttiError(
    'ERR_TUTTI_LOG_CORRUPT',
    `${path}/${moved.original} is missing or empty, and ${moved.name} seems to be its rotated copy. ` +
      `Restore the file from that copy, or delete the copy if the other members have the log. ${ROTATION_REMEDY}`,
  )
}
