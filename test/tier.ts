/** The tier of this run: see README.md. */

export const SOAK = process.env.SOAK === '1'
export const FULL = SOAK || process.env.FULL === '1'
/** CI leaves out the costliest cases of a table. The soak runs them, and so does a mutant that needs the full tier. */
export const EVERY_CASE = SOAK || (FULL && process.env.MUTANT === '1')

export const TAGS = [
  { name: 'slow', description: 'Runs with FULL=1' },
  { name: 'soak', description: 'Runs with SOAK=1' },
]
export const TAGS_LEFT_OUT = Object.entries({ slow: FULL, soak: SOAK }).flatMap(([tag, runs]) => (runs ? [] : tag))

/** The size of a campaign in `npm test`, in CI, and in `npm run soak`. */
export const byTier = <T>(quick: T, full: T, soak: T = full): T => (SOAK ? soak : FULL ? full : quick)

/** The cases of a table for this tier. `npm test` runs only those at the given positions. */
export const casesByTier = <T>(cases: readonly T[], positions: readonly number[]): T[] =>
  FULL ? [...cases] : positions.map(position => cases[position])

/** The cases of a slow table for this tier. CI runs only those at the given positions, and the soak runs all. */
export const casesInCi = <T>(cases: readonly T[], positions: readonly number[]): T[] =>
  EVERY_CASE ? [...cases] : positions.map(position => cases[position])
