import { TuttiError } from '../../base/errors.js'
import * as features from '../../wire/features.js'

/** The features that each earlier release has added. All others came with the current one. */
const ADDED: readonly (readonly [release: string, features: number])[] = [
  ['0.1', 0],
  ['0.2', features.SHARED_STATE | features.SYNC_ON_DELIVERY | features.FOLLOWERS],
  [
    '0.3',
    features.CONGESTION |
      features.CHANNEL_SWITCHES |
      features.PARKING |
      features.SEATS |
      features.WEIGHT |
      features.LOG_UPKEEP |
      features.OUTCOMES |
      features.TOPICS |
      features.STREAMS |
      features.PRESENCE |
      features.MAP_ENTRIES,
  ],
  [
    '0.4',
    features.TIMEOUT_CHANGES |
      features.LINK_CHECKS |
      features.REFORMS |
      features.MACHINES |
      features.MAJORITY |
      features.TENURE |
      features.PLEDGES,
  ],
  [
    '0.5',
    features.SHORT_PACKETS |
      features.MOVES |
      features.STORAGE |
      features.LARGE_STATES |
      features.FEW_REPORTS |
      features.SERVED |
      features.PARITY_REPAIRS,
  ],
  ['0.6', features.MINORITIES | features.CLIENTS],
  ['0.7', features.unionOf(features.ANCESTRY, features.COMPACT_QUEUES, features.MESSAGE_WAITS)],
  ['0.8', features.TAIL_EPOCHS],
  ['0.9', features.unionOf(features.REQUEST_CANCELS, features.QUERIES, features.WAIT_ENDPOINTS)],
  ['0.10', 0],
]
const CURRENT = '0.11'

/** Whether a member with that version, such as '0.2.0', has all these features. */
export function supports(version: string, needed: number): boolean {
  const at = ADDED.findIndex(([release]) => `${version}.`.startsWith(`${release}.`))
  const added = ADDED.slice(0, at + 1).map(([, each]) => each)
  return at < 0 || features.hasFeature({ features: features.unionOf(...added) }, needed)
}

/** The first release with all these features. */
export const releaseOf = (needed: number): string =>
  ADDED.find(([release]) => supports(release, needed))?.[0] ?? CURRENT

/** @param use  what needs the features, such as `map.increment` */
export const needsUpgrade = (use: string, needed: number, remedy: string): TuttiError =>
  new TuttiError('ERR_TUTTI_UNSUPPORTED', `${use} needs tutti ${releaseOf(needed)} at all members: ${remedy}`)
