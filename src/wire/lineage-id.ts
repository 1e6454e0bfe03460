import { randomId } from './bytes.js'

/**
 * The last tie between two lineages is broken in favour of the lower id. So an id begins with the time at which its
 * group was founded:
 *
 *     | 6 bits, all set | 34 bits: ticks since 2025 | 24 random bits |
 *
 * Old logs have random ids, and the prefix makes 63 of 64 of those count as older. The ticks wrap around, so a
 * host whose clock was never set founds younger lineages than any host with the right time.
 */

/** Shorter than the search that precedes a founding. */
const TICK_MS = 250
const EPOCH_MS = 1_735_689_600_000
const TICKS = 2 ** 34
const PREFIX = 63 * TICKS
const TIME_DIGITS = 10

/** When a lineage's group was founded, on a scale that serves only comparisons. */
export const foundingOf = (lineage: string): number => Number.parseInt(lineage.slice(0, TIME_DIGITS), 16)

const idOf = (founding: number, random: () => number): string =>
  Math.min(founding, PREFIX + TICKS - 1)
    .toString(16)
    .padStart(TIME_DIGITS, '0') + randomId(random).slice(TIME_DIGITS)

/** The id of a new group. */
export function firstLineage(timeOfDayMs: number, random: () => number): string {
  const ticks = Math.floor((timeOfDayMs - EPOCH_MS) / TICK_MS)
  return idOf(PREFIX + (((ticks % TICKS) + TICKS) % TICKS), random)
}

/** The id of a lineage that continues `parent`. It is one tick younger, and so loses a tie if that one goes on too. */
export const lineageAfter = (parent: string, random: () => number): string => idOf(foundingOf(parent) + 1, random)
