import { optionError, type TuttiError } from '../base/errors.js'
import type { CheckedOptions } from '../runtime/options.js'
import type { AgreedView } from '../wire/view-codec.js'

const CONTINUES =
  "the group has partition: 'continue', so it can discard committed writes, but this member has partition: " +
  "'majority', the default. To accept that, pass partition: 'continue' (--partition continue). Otherwise stop all " +
  "members, and create the group with partition: 'majority'. `tutti receive` and `tutti draw` create theirs with " +
  "'continue', so start them last, or with --client"

const STOPS =
  "the group has partition: 'majority', but this member has partition: 'continue'. To join it, pass " +
  "partition: 'majority' (--partition majority). To change the group's value, stop all members, and start one " +
  'with the new value first'

/** Why this member must not stay in a group with that view. Undefined if it may. */
export function partitionRefusalOf(
  { rules, takesPartition }: CheckedOptions,
  view: AgreedView,
): TuttiError | undefined {
  if (takesPartition || rules.continues === view.continues) return undefined
  return optionError(view.continues ? CONTINUES : STOPS)
}
