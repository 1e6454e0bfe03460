/** A set of positive integers, as ascending ranges that do not overlap. A range includes both of its ends. */
export type IdRanges = readonly (readonly [first: number, last: number])[]

export const ALL_IDS: IdRanges = [[1, Number.POSITIVE_INFINITY]]

export const includesId = (ranges: IdRanges, id: number): boolean =>
  ranges.some(([first, last]) => first <= id && id <= last)

/** 0 if the set is empty. */
export const highestId = (ranges: IdRanges): number => ranges.at(-1)?.[1] ?? 0

export const commonIds = (a: IdRanges, b: IdRanges): IdRanges =>
  a.flatMap(([first, last]) =>
    b
      .map(other => [Math.max(first, other[0]), Math.min(last, other[1])] as const)
      .filter(common => common[0] <= common[1]),
  )

/** The set in which the range from `first` to `last` replaces all ids from `first` on. */
export function endingWith(ranges: IdRanges, first: number, last: number): IdRanges {
  const below = commonIds(ranges, [[1, first - 1]])
  const previous = below.at(-1)
  return previous?.[1] === first - 1 ? below.with(-1, [previous[0], last]) : [...below, [first, last]]
}
