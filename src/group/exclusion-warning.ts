import type { ExclusionReason } from '../base/types.js'

/** What an exclusion can cost a member with a log, which catches up on the messages of the group itself. */
export interface Unreplayed {
  /** The names of the open channels. Those of topics are among them. */
  readonly channels: readonly string[]
  /** The member has sent messages whose loss no call rejects, because they were offered or told. */
  readonly hasUnconfirmed: boolean
}

/**
 * The text of TUTTI_EXCLUDED, or undefined if the member can have missed and lost nothing.
 * @param unreplayed  undefined for a member without a log
 */
export function exclusionWarning(reason: ExclusionReason, unreplayed: Unreplayed | undefined): string | undefined {
  const cost = unreplayed ? costWithLog(unreplayed) : 'It may have missed messages, and its own last ones may be lost'
  const remedy = "listen for 'excluded' and 'lost', or raise `failureTimeoutMs`"
  return cost && `this member was excluded (${reason}), and rejoins. ${cost}: ${remedy}`
}

function costWithLog({ channels, hasUnconfirmed }: Unreplayed): string | undefined {
  if (channels.length === 0) return hasUnconfirmed ? 'Its own last messages may be lost' : undefined
  const missed = `It may have missed messages on channels, which no log replays (${channels.join(', ')})`
  return hasUnconfirmed ? `${missed}, and its own last ones may be lost` : missed
}
