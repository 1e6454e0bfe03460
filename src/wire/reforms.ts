import { ancestorsFrom } from './ancestry.js'
import { type AgreedView, lacksVoters } from './view-codec.js'

/** What a logged view knows of the re-forms in its history. */
export type Reforms = Pick<AgreedView, 'reforms' | 'reformedAt'>

/**
 * The re-forms as of now. The last one counts once its lineage has taken a write, with enough voters to confirm it: an
 * operator may have re-formed a group that was only cut off, and that must not cost the real group its writes.
 * @param writeIndex  index of the last message in which the application has written something
 */
export function reformsOf(view: AgreedView, writeIndex: number): Reforms {
  const { reforms, reformedAt } = view
  const hasWritten = reformedAt !== undefined && writeIndex > reformedAt && !lacksVoters(view)
  return hasWritten ? { reforms: (reforms ?? 0) + 1, reformedAt: undefined } : { reforms, reformedAt }
}

/** The fields of the view that re-forms a group whose log ends with `last`, and with the message `index`. */
export const reformedAfter = (
  last: AgreedView | undefined,
  index: number,
  writeIndex: number,
): Reforms & Pick<AgreedView, 'staleAt' | 'ancestors'> => ({
  reforms: last && reformsOf(last, writeIndex).reforms,
  reformedAt: index,
  staleAt: index || undefined,
  ancestors: last && ancestorsFrom(last),
})
