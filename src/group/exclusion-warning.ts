import { listed } from '../base/prose.js'
import type { ExclusionReason } from '../base/types.js'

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
    'Check the network and the load of this host, or raise `failureTimeoutMs`',
  ],
  paused: ['its process was paused', 'Move long computations to a worker thread, or raise `failureTimeoutMs`'],
  'no-progress': [
    'packets did not reach it even when they were resent',
    'Lower `packetBytes`, or repair the MTU of the network path',
  ],
  disk: ['the disk of its log did not answer or was full', 'Repair the disk, or free space there'],
  slow: [
    'it read its messages too slowly',
    'Read faster, read in another process, or allow more time with `slowMember`',
  ],
}

/**
 * The text of TUTTI_EXCLUDED, or undefined if the member can have missed and lost nothing.
 * @param unreplayed  undefined for a member without a log
 */
export function exclusionWarning(reason: ExclusionReason, unreplayed: Unreplayed | undefined): string | undefined {
  if (unreplayed?.channels.length === 0 && !unreplayed.hasUnconfirmed) return undefined
  return `${exclusionText(reason, unreplayed)}. To handle exclusions yourself, listen for 'excluded' and 'lost'`
}

/** Why the member was excluded, what that has cost it, and how to prevent it. */
export function exclusionText(reason: ExclusionReason, unreplayed: Unreplayed | undefined): string {
  const [cause, remedy] = CAUSES[reason]
  const cost = unreplayed ? costWithLog(unreplayed) : 'It may have missed messages, and its own last ones may be lost'
  return `this member was excluded (${reason}), because ${cause}. It rejoins by itself. ${cost}. ${remedy}`
}

function costWithLog({ channels, hasUnconfirmed }: Unreplayed): string {
  const sentences = ["It catches up on the group's messages from the log"]
  if (channels.length > 0)
    sentences.push(`Channels and topics are not replayed, so it may have missed messages on ${listed(channels)}`)
  if (hasUnconfirmed) sentences.push('The last messages that it sent with `offer` or `tell` may be lost')
  return sentences.join('. ')
}
