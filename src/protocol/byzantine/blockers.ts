import { listed } from '../../base/prose.js'
import type { Blocker } from '../engine/member-status.js'
import type { ByzantinePeer } from './peers.js'
import type { Roster } from './roster.js'

export interface BlockerSituation {
  readonly roster: Roster
  readonly reachable: readonly ByzantinePeer[]
  /** The members that are ignored because of their release. */
  readonly tooOld: readonly string[]
  readonly self: { readonly name: string; readonly isVoter: boolean; readonly isStalled: boolean }
  /** The number of members for which `join` still waits; 0 afterwards. */
  readonly expect: number
  readonly primary: number
}

/** Why a member that waits for a decision gets none. */
export function blockerOf({ roster, reachable, tooOld, self, expect, primary }: BlockerSituation): Blocker {
  const { names, quorum, size } = roster
  const present = [self, ...reachable.map(({ name, status }) => ({ ...status!, name }))]
  const lacking = (members: typeof present): string[] => names.filter(name => !members.some(each => each.name === name))
  const needed = Math.max(quorum, expect)
  if (present.length < needed) {
    const members = lacking(present)
    const absent = members.filter(name => !tooOld.includes(name))
    let remedy = `${needed} of the ${size} members must be reachable`
    if (tooOld.length > 0) remedy += `. Upgrade ${listed(tooOld)}, whose release of tutti is too old`
    if (absent.length > 0) remedy += `. Start ${listed(absent)}, or check the keys and the network there`
    return { reason: 'no-quorum', members, remedy }
  }
  const voters = present.filter(({ isVoter }) => isVoter)
  if (voters.length < quorum) {
    const members = lacking(voters)
    const remedy =
      `${listed(members)} cannot vote. A member that starts without its log must first be admitted by ${quorum} ` +
      'voters, so reconnect the voters. If a member has never run, pass byzantine.firstStart to it. If more logs are ' +
      'lost than the group tolerates, keep the remaining logs, and start a group with a new name'
    return { reason: 'no-quorum', members, remedy }
  }
  if (self.isStalled || voters.filter(({ isStalled }) => !isStalled).length < quorum) {
    const members = present.filter(({ isStalled }) => isStalled).map(({ name }) => name)
    const remedy =
      `the application or the disk of ${listed(members)} is behind. ` +
      'Add a listener for messages there, or join there with receive: false. If the disk is full, free space'
    return { reason: 'window', members, remedy }
  }
  const remedy =
    `this member is catching up, or the primary ${names[primary]} is being replaced. ` +
    'If this lasts, check the network between the members'
  return { reason: 'view-change', members: [names[primary]], remedy }
}
