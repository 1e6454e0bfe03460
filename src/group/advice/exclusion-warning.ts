import { listed } from '../../base/prose.js'
import { FROM_ADVICE } from '../../base/reader.js'
import type { ExclusionReason } from '../../base/types.js'

/** What an exclusion can cost a member with a log, which catches up on the messages of the group itself. */
export interface Unreplayed {
  /** The names of the open channels. Those of topics are among them. */
  readonly channels: readonly string[]
  /** The member has sent messages whose loss no call rejects, because they were offered or told. */
  readonly hasUnconfirmed: boolean
}

const CAUSES: Readonly<Record<ExclusionReason, readonly [cause: string, remedy: string]>> = {
  silent: [
    'the other members heard nothing from it',
    'Check the network, and whether the other members are running. If this host is overloaded, raise `failureTimeoutMs`',
  ],
  paused: [
    'its process or its host was paused',
    'Move long computations to a worker thread, or raise `failureTimeoutMs`',
  ],
  'no-progress': [
    'packets did not reach it even when they were resent',
    'Lower `packetBytes`, or repair the MTU of the network path',
  ],
  disk: ['the disk of its log did not answer or was full', 'Repair the disk, or free space there'],
  outage: ['the servers of the group have stopped or restarted', 'If that was not planned, check the servers'],
  version: ['another member runs a release that is too old', 'Stop that member, or upgrade it'],
  standby: [
    'the group has had all its `servers` without it for a minute, and more voters could form a second group',
    "It enters again when a server stops. To run more replicas, list those that vote, as in `servers: ['a', 'b', 'c']`",
  ],
  slow: [
    'it read its messages too slowly',
    'Read faster, read in another process, or allow more time with `slowMember`',
  ],
}

const CATCH_UP = 'Subscriptions to topics catch up from the logs, unless they accept gaps'

/** How a member catches up: from the log, from the checkpoint of a Byzantine group, or not at all. */
export type Resumption = Unreplayed | 'checkpoint' | undefined

/** The text of TUTTI_EXCLUDED, or undefined if the member can have missed and lost nothing. */
export function exclusionWarning(
  reason: ExclusionReason,
  resumption: Resumption,
  hasCatchUp: boolean,
): string | undefined {
  if (typeof resumption === 'object' && resumption.channels.length === 0 && !resumption.hasUnconfirmed) return undefined
  return `${exclusionText(reason, resumption, hasCatchUp)}. To handle exclusions yourself, listen for 'excluded' and 'lost'`
}

/**
 * Why the member was excluded, what that has cost it, and how to prevent it.
 * @param hasCatchUp  the member has subscriptions, and its group has logs
 */
export function exclusionText(reason: ExclusionReason, resumption: Resumption, hasCatchUp = false): string {
  const [cause, remedy] = CAUSES[reason]
  const cost = costOf(resumption, hasCatchUp) + (hasCatchUp && reason === 'slow' ? `. ${FROM_ADVICE}` : '')
  return `this member was excluded (${reason}), because ${cause}. It rejoins by itself. ${cost}. ${remedy}`
}

function costOf(resumption: Resumption, hasCatchUp: boolean): string {
  const lost = 'and its own last ones may be lost'
  if (resumption === undefined)
    return hasCatchUp
      ? `${CATCH_UP}. It may have missed other messages, ${lost}`
      : `It may have missed messages, ${lost}`
  if (resumption === 'checkpoint') return "It catches up from the group's latest checkpoint"
  const { channels, hasUnconfirmed } = resumption
  const sentences = ["It catches up on the group's messages from the log"]
  if (channels.length > 0) sentences.push(CATCH_UP, `Other readers may have missed messages on ${listed(channels)}`)
  if (hasUnconfirmed) sentences.push('The last messages that it sent with `offer` or `tell` may be lost')
  return sentences.join('. ')
}
