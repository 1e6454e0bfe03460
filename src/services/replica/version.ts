/** A run of changes that one group made. `after` is the version number before its first change. */
export type Epoch = readonly [id: string, after: number]

/**
 * A place in the history of a state. Histories form a tree: a new epoch begins wherever another group could continue
 * from the same place. So two versions tell how many changes their copies have in common.
 */
export interface Version {
  readonly epochs: readonly Epoch[]
  /** The number of changes. In a group with logs: the index of the last one. */
  readonly count: number
}

/** A copy that has missed more epochs than this looks unrelated, and is reported as discarded. */
const EPOCHS_MAX = 32

export const UNCHANGED: Version = { epochs: [], count: 0 }

/** The same version, with the changes after number `after` in an epoch of their own. */
export function branch({ epochs, count }: Version, id: string, after: number): Version {
  const before = epochs.filter(([, begin]) => begin < after).slice(1 - EPOCHS_MAX)
  return { epochs: [...before, [id, after]], count }
}

/** The number of changes up to which two histories are the same. */
export function commonCount(a: Version, b: Version): number {
  const endOf = ({ epochs, count }: Version, at: number): number => epochs[at + 1]?.[1] ?? count
  for (let i = a.epochs.length - 1; i >= 0; i--) {
    const j = b.epochs.findIndex(([id]) => id === a.epochs[i][0])
    if (j >= 0) return Math.min(endOf(a, i), endOf(b, j))
  }
  return 0
}

/** Whether `later` has every change of `earlier`. */
export const contains = (later: Version, earlier: Version): boolean => commonCount(later, earlier) === earlier.count

export const isSameVersion = (a: Version | null, b: Version | null): boolean =>
  a === null || b === null ? a === b : a.count === b.count && contains(a, b)

/** The highest count among the versions of these states. With logs, that is the index of the last change. */
export const highestCount = (states: Iterable<{ readonly version: Version }>): number =>
  Iterator.from(states).reduce((count, { version }) => Math.max(count, version.count), 0)

/** The version after the message with that index, where indexes number the changes. */
export const versionAt = (lineage: string, index: number): Version => ({ epochs: [[lineage, 0]], count: index })
