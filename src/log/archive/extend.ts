import type { Excerpt, Position } from '../../base/archive.js'
import { RECORD_TYPES } from '../record.js'
import { timeIn } from '../time-record.js'
import { COPY_BYTES } from './condense.js'
import { bytesOf, joined, startOf } from './excerpt.js'
import type { Keeper } from './keeper.js'
import { isSamePosition } from './span.js'

/** Smaller excerpts share a span. */
const SPAN_BYTES = 65_536
/** More than a span takes in a file besides its records. */
const SPAN_OVERHEAD_BYTES = 2_048

type Before = (position: Position) => Promise<Excerpt | undefined>

/** See `LogArchive.extend`. Each round writes one file. */
export async function extend(keeper: Keeper, before: Before): Promise<Position | undefined> {
  for (;;) {
    await keeper.listed
    if (keeper.start?.index === 0) return void (await keeper.settle(keeper.start, undefined))
    const room = await keeper.room()
    const { start } = keeper
    if (start === undefined || room === undefined) return undefined
    if (typeof room !== 'number') return void (await keeper.settle(start, room))
    const { excerpts, end } = await gather(keeper, start, room, before)
    if (excerpts.length > 0 && !(await keeper.prepend(excerpts))) return undefined
    const reached = excerpts.length > 0 ? startOf(excerpts[0]) : start
    if (end === 'file' || keeper.start === undefined || !isSamePosition(keeper.start, reached)) continue
    // A log of release 0.11 has no note of the limit that it has reached.
    return end === 'source' && !keeper.isAtSizeLimit ? reached : void (await keeper.settle(reached, 'size'))
  }
}

/** The excerpts of the next file, the oldest first, and what has ended: the file, the room or the source. */
async function gather(
  { kept, retention }: Keeper,
  start: Position,
  roomBytes: number,
  before: Before,
): Promise<{ readonly excerpts: readonly Excerpt[]; readonly end: 'file' | 'room' | 'source' }> {
  const excerpts: Excerpt[] = []
  for (let [position, bytes] = [start, 0]; ;) {
    const excerpt = await before(position)
    if (excerpt === undefined) return { excerpts, end: 'source' }
    const isJoined = excerpts.length > 0 && bytesOf(excerpt) + bytesOf(excerpts[0]) < SPAN_BYTES
    bytes += bytesOf(excerpt) + 5 * excerpt.records.length + (isJoined ? 0 : SPAN_OVERHEAD_BYTES)
    if (bytes > roomBytes) return { excerpts, end: 'room' }
    excerpts.unshift(isJoined ? joined(excerpt, excerpts.shift()!) : excerpt)
    position = startOf(excerpt)
    const time = excerpt.records.find(({ type }) => type === RECORD_TYPES.time)
    const isOld = time !== undefined && timeIn(time.body).ms < retention.timeOfDay() - retention.keepMs
    const meetsFile = kept.all.some(({ to }) => isSamePosition(to, position))
    if (position.index === 0 || bytes >= COPY_BYTES || isOld || meetsFile) return { excerpts, end: 'file' }
  }
}
