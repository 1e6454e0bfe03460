/**
 * The drawing and its changes. The members of the group and the browsers run this same file, so it uses neither Node
 * nor the page.
 *
 * Each page numbers its changes, and the drawing keeps the last number of each page. So a page can send a change again
 * if it does not know whether the first attempt has arrived (Ongaro, *Consensus*, 2014, section 6.3). The numbers also
 * show which strokes another drawing has never had, so two drawings that have diverged can be merged (Bieniusa et al.,
 * *An Optimized Conflict-free Replicated Set*, 2012).
 *
 * To clear the drawing, a page merges an empty one that has the numbers that the page has seen. That removes the
 * strokes that its user was looking at and no others, however late it arrives.
 */

/** Size of the paper. Coordinates and widths are whole numbers in this unit. */
export const PAPER = { width: 12_000, height: 8_000 } as const

export const LIMITS = {
  /** If the drawing has more strokes or points, the oldest strokes disappear. */
  strokes: 5_000,
  points: 200_000,
  pointsOfStroke: 2_000,
  /** The number of changes in one update. */
  changes: 50,
  /** The number of pages whose last change number is kept. */
  pages: 10_000,
  colours: 6,
  width: 800,
} as const

/** The look of a stroke. */
export interface LineStyle {
  /** Index in the palette. */
  readonly colour: number
  readonly width: number
  /** Alternating x and y coordinates. */
  readonly points: readonly number[]
}

export interface Stroke extends LineStyle {
  /** The page that drew it. */
  readonly by: string
  /** Number of the change that drew it. */
  readonly n: number
}

/** A stroke, or the removal of the page's own stroke with that number. */
export type DrawingChange = LineStyle | { readonly undo: number }

/** Consecutive changes of one page. */
export interface Update {
  readonly by: string
  /** Number of the first change. */
  readonly first: number
  readonly changes: readonly DrawingChange[]
}

export interface Drawing {
  /** The strokes, in the order in which they are painted. */
  strokes: Stroke[]
  /** The number of the last change of each page. */
  readonly numbers: Map<string, number>
}

/** The entries of `Drawing.numbers`, as JSON carries them. */
export type PageNumbers = readonly (readonly [by: string, n: number])[]

/** @param numbers  the changes that the drawing has had */
export const emptyDrawing = (numbers: PageNumbers = []): Drawing => ({ strokes: [], numbers: new Map(numbers) })

/**
 * Applies those changes of an update that the drawing does not have yet. It applies none if the drawing lacks an
 * earlier change of the page.
 */
export function apply(drawing: Drawing, { by, first, changes }: Update): void {
  const { numbers } = drawing
  const last = numbers.get(by) ?? 0
  if (first > last + 1) return
  for (const [i, change] of changes.entries()) {
    const n = first + i
    if (n <= last) continue
    if ('undo' in change)
      drawing.strokes = drawing.strokes.filter(stroke => stroke.by !== by || stroke.n !== change.undo)
    else drawing.strokes.push({ by, n, ...change })
  }
  note(numbers, by, first + changes.length - 1)
  trim(drawing)
}

/** Whether all changes of an update have been applied to the drawing. */
export const has = ({ numbers }: Drawing, { by, first, changes }: Update): boolean =>
  (numbers.get(by) ?? 0) >= first + changes.length - 1

/**
 * Merges another drawing into this one. Strokes that only one of them has stay, unless the other one has removed them.
 */
export function merge(drawing: Drawing, other: Drawing): void {
  const keyOf = ({ by, n }: Stroke) => `${by} ${n}`
  const others = new Set(other.strokes.map(keyOf))
  const kept = drawing.strokes.filter(stroke => !hasHad(other, stroke) || others.has(keyOf(stroke)))
  drawing.strokes = [...kept, ...other.strokes.filter(stroke => !hasHad(drawing, stroke))]
  for (const [by, n] of other.numbers) note(drawing.numbers, by, n)
  trim(drawing)
}

/** Whether `other` has changes that this drawing has never had. */
export function lacks(drawing: Drawing, other: Drawing): boolean {
  return [...other.numbers].some(([by, n]) => n > (drawing.numbers.get(by) ?? 0))
}

const hasHad = ({ numbers }: Drawing, { by, n }: Stroke): boolean => n <= (numbers.get(by) ?? 0)

function note(numbers: Map<string, number>, by: string, n: number): void {
  const last = Math.max(n, numbers.get(by) ?? 0)
  // Move the page to the end, so that the first entry is the page that has been idle the longest.
  numbers.delete(by)
  numbers.set(by, last)
  if (numbers.size > LIMITS.pages) numbers.delete(numbers.keys().next().value!)
}

function trim({ strokes }: Drawing): void {
  let first = strokes.length
  for (let points = 0; first > 0 && strokes.length - first < LIMITS.strokes; first--) {
    points += strokes[first - 1].points.length / 2
    if (points > LIMITS.points) break
  }
  strokes.splice(0, first)
}

/** Whether a value from the network is an update. */
export function isUpdate(value: unknown): value is Update {
  if (!isRecord(value) || !isId(value.by) || !isWhole(value.first, 1, Number.MAX_SAFE_INTEGER - LIMITS.changes))
    return false
  const { changes } = value
  return Array.isArray(changes) && isWhole(changes.length, 1, LIMITS.changes) && changes.every(isChange)
}

function isChange(value: unknown): value is DrawingChange {
  if (!isRecord(value)) return false
  if ('undo' in value) return isWhole(value.undo, 1, Number.MAX_SAFE_INTEGER) && hasKeys(value, 1)
  return isLine(value) && value.points.length > 0 && hasKeys(value, 3)
}

/** Whether a value from another member is a drawing. */
export function isDrawing(value: unknown): value is Drawing {
  if (!isRecord(value) || !Array.isArray(value.strokes) || !(value.numbers instanceof Map)) return false
  const isStroke = (stroke: unknown) => isRecord(stroke) && isId(stroke.by) && isNumber(stroke.n) && isLine(stroke)
  return value.strokes.every(isStroke) && isPageNumbers([...value.numbers])
}

/** Whether a value from the network has the numbers of a drawing. */
export function isPageNumbers(value: unknown): value is PageNumbers {
  return Array.isArray(value) && value.every(entry => Array.isArray(entry) && isId(entry[0]) && isNumber(entry[1]))
}

const isNumber = (value: unknown): boolean => isWhole(value, 1, Number.MAX_SAFE_INTEGER)

/** Whether a value has the look of a stroke. It may have no points yet. */
export function isLine(value: Record<string, unknown>): value is Record<string, unknown> & LineStyle {
  const { colour, width, points } = value
  return (
    isWhole(colour, 0, LIMITS.colours - 1) &&
    isWhole(width, 1, LIMITS.width) &&
    Array.isArray(points) &&
    points.length % 2 === 0 &&
    points.length <= 2 * LIMITS.pointsOfStroke &&
    points.every((value, i) => isWhole(value, 0, i % 2 === 0 ? PAPER.width : PAPER.height))
  )
}

/** Whether a value is the id of a page: 64 random bits as 16 hex digits. */
export const isId = (value: unknown): value is string => typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export const isWhole = (value: unknown, min: number, max: number): value is number =>
  Number.isInteger(value) && (value as number) >= min && (value as number) <= max

const hasKeys = (value: object, count: number): boolean => Object.keys(value).length === count
