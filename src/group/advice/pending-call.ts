import { clause, listed } from '../../base/prose.js'
import type { Blocker } from '../../protocol/engine/engine.js'
import type { MemberEngine } from '../../protocol/engine/member-engine.js'
import type { MemberContext } from '../../runtime/context.js'
import type { DiskMonitor } from '../../runtime/disk-monitor.js'
import type { Neighbours } from '../../runtime/neighbours.js'
import type { CheckedOptions } from '../../runtime/options.js'
import type { SendManager } from '../../runtime/send-manager.js'
import type { ServiceRegistry } from '../../runtime/service-registry.js'
import type { Transfer } from '../../runtime/transfer.js'
import type { Pending, Waiting } from '../../runtime/wait-monitor.js'
import { mayConfirm } from '../../wire/minority.js'
import { outdatedGroup } from '../../wire/release.js'
import { absentFrom } from '../../wire/roster.js'
import { holdsSeat } from '../../wire/seats.js'
import { awaitsStakeholders, hasStakeholders, serverCount } from '../../wire/stakeholders.js'
import { awaitsSeat } from '../../wire/topology.js'
import { type AgreedView, headcount, lacksVoters } from '../../wire/view-codec.js'
import type { MemberNetwork } from '../member/network.js'
import { awaitedNeighbours, type ModeServices } from '../mode.js'
import { networkAdvice, portsFrom } from './network-advice.js'

/** Members that the network keeps apart each believe that they are the first. */
const ifRunning = (context: MemberContext): string =>
  `If the other members are already running, ${networkAdvice(context)}`

interface WaitingMember {
  readonly context: MemberContext
  readonly sends: SendManager
  readonly registry: ServiceRegistry
  readonly services: ModeServices
  readonly network: MemberNetwork
  readonly disk: DiskMonitor
}

/** Returns the application's call that is waiting now, or null. An excluded member counts as waiting in `join`. */
export function pendingCall(member: WaitingMember): Pending | null {
  const { services, network, disk } = member
  const pending = apparentWait(member)
  if (pending === null) return null
  // A fault of this member itself comes first, because it explains what else the member sees.
  const { linkProblem } = network.port
  if (linkProblem !== undefined) return blamingLink(pending, linkProblem)
  const loss = services.crashTolerant?.healer?.remedyForLoss
  if (loss !== undefined) return blamingLoss(pending, loss)
  if (disk.fault === 'damaged' && services.crashTolerant !== undefined) return blamingDamage(pending)
  return network.mismatches.secretsDiffer ? blamingSecrets(pending) : pending
}

function apparentWait({ context, sends, registry, services }: WaitingMember): Pending | null {
  const { phase, hasJoined } = context.lifecycle
  if (phase === 'closed') return null
  const call = phase === 'leaving' ? 'leave' : hasJoined && context.engine.view ? 'send' : 'join'
  return (
    absentNeighbours(call, awaitedNeighbours(context, services)) ??
    blocked(call, context, services.transfer) ??
    tooFewVoters(call, context) ??
    registry.pending ??
    heldTell(context, sends) ??
    unanswered(call, context, sends)
  )
}

/** The number of members for which `join` waits. A Byzantine group may have become smaller than the options say. */
const expectedBy = ({ expect, byzantine }: CheckedOptions, view: AgreedView): number =>
  byzantine === undefined ? expect : Math.min(expect, view.members.length)

/**
 * Whether `join` must wait for more members than this view has. It does not wait until the stakeholders have exchanged
 * their data, because a member gives its `state` away only after its `join`.
 */
export const lacksMembers = (options: CheckedOptions, view: AgreedView): boolean =>
  headcount(view) < expectedBy(options, view) || (awaitsStakeholders(view) && !hasStakeholders(view))

/**
 * A member with another secret looks like one that is down or behind a firewall, and `reform` would then split the
 * group.
 */
const ABSENCES: readonly Waiting['reason'][] = [
  'no-quorum',
  'view-change',
  'answers',
  'multicast',
  'members',
  'search',
  'voters',
  'unanswered',
]

function blamingSecrets(pending: Pending): Pending {
  if (!ABSENCES.includes(pending.reason)) return pending
  const problem =
    "another process uses this group's name with a different secret, or only one of the two processes has a secret"
  return { ...pending, remedy: `${problem}. Compare the secrets first. If they are not the cause: ${pending.remedy}` }
}

/** Without a link all others seem absent, and the usual remedies, such as `reform`, would do harm. */
const blamingLink = (pending: Pending, problem: string): Pending =>
  pending.reason === 'log' ? pending : { ...pending, remedy: problem }

const DAMAGED =
  "this member's log is damaged. It will be replaced once a majority of the servers is running without this member. " +
  'Start the other servers'

const blamingDamage = (pending: Pending): Pending =>
  pending.call === 'join' ? { ...pending, reason: 'log', remedy: DAMAGED } : pending

/** A change that is not confirmed holds up all events after it, so the usual reasons would mislead. */
const blamingLoss = (pending: Pending, remedy: string): Pending =>
  pending.reason === 'no-quorum' ? pending : { ...pending, reason: 'log', remedy }

const absentNeighbours = (call: Waiting['call'], neighbours: Neighbours | undefined): Pending | null =>
  neighbours?.remedy === undefined ? null : { call, reason: 'state', members: [], remedy: neighbours.remedy }

/** Names only remedies that work: a group without a past cannot be re-formed. */
function tooFewStakeholders(call: Waiting['call'], view: AgreedView, context: MemberContext): Pending {
  const { servers } = view
  if (hasStakeholders(view)) {
    const remedy =
      'all servers are present, and are comparing their data. If this lasts, check whether one of them hangs'
    return { call, reason: 'members', members: [], remedy }
  }
  const hasPast = view.ancestors !== undefined || context.engine.crashTolerant!.standing.history !== null
  const instead = hasPast
    ? 'If they are gone for good, run `tutti reform`, or call reform() at a member that is still running'
    : `To begin with fewer, at the risk of losing that data, pass quorumMin: ${(servers! >> 1) + 1}, or lower \`servers\``
  const remedy =
    `only ${serverCount(view)} of ${servers} \`servers\` are present${absences(view)}. Without logs, a group that starts or has lost its ` +
    `majority needs all of them, because a missing one may have newer data. Start or reconnect the other servers. ` +
    `${instead}. ${ifRunning(context)}`
  return { call, reason: 'members', members: absentFrom(view.roster, view.members), remedy }
}

/** Continues a sentence about too few servers. */
function absences({ roster, members }: AgreedView): string {
  const absent = absentFrom(roster, members)
  const guests = members.filter(({ isGuest }) => isGuest).map(({ name }) => name)
  const missing = absent.length > 0 ? `, and no member is named ${absent.join(' or ')}` : ''
  return guests.length > 0 ? `${missing}. ${clause(guests, 'omits', 'omit')} that option, and so cannot count` : missing
}

/** Other systems take addresses in an option of the same name. A member with such a list waits for ever. */
const unlisted = ({ name, roster }: CheckedOptions): string =>
  `no member named ${roster!.join(' or ')} has answered. \`servers\` lists the names of the members that vote, and this ` +
  `one is a client named ${name}. Start the servers with those names (\`name\`, --name). If the list has addresses, ` +
  'pass them as `peers` (--peers) instead'

/** Writes, locks and leaders wait while the view is smaller than `quorumMin`, or provisional. So may safe sends. */
function tooFewVoters(call: Waiting['call'], context: MemberContext): Pending | null {
  const { options, engine } = context
  if (call !== 'send' || engine.view === null) return null
  if (awaitsStakeholders(engine.view)) return tooFewStakeholders(call, engine.view, context)
  if (!mayConfirm(engine.view)) {
    const remedy =
      `this member's group has only ${headcount(engine.view)} of ${engine.view.servers} \`servers\`, so it has no ` +
      'leader. Safe messages, locks and writes wait until more servers are present. ' +
      `Start or reconnect the other servers. ${ifRunning(context)}`
    return { call, reason: lacksVoters(engine.view) ? 'voters' : 'members', members: [], remedy }
  }
  if (!lacksVoters(engine.view)) {
    const remedy =
      `this member is in a new group with fewer than ${engine.view.expect} members ` +
      `(\`${sizeOption(options, engine.view.expect)}\`), so it has no leader. ` +
      `Locks and writes wait until more members are present. Start or reconnect the other members. ${ifRunning(context)}`
    return engine.view.expect > 0 ? { call, reason: 'members', members: [], remedy } : null
  }
  const { quorumMin, servers } = engine.view
  const isImplied = servers !== undefined && quorumMin === Math.floor(servers / 2) + 1
  const cause = isImplied ? `a majority of ${servers} \`servers\`` : '`quorumMin`'
  const remedy =
    `the group has fewer than ${quorumMin} voters (${cause}), so it has no leader. ` +
    `Locks and writes wait until more voters are present. Start or reconnect the other voters. ${ifRunning(context)}`
  return { call, reason: 'voters', members: [], remedy }
}

/** This member lacks a view or the state, or can send nothing. */
function blocked(call: Waiting['call'], context: MemberContext, transfer: Transfer): Pending | null {
  const { driver, engine, journal, lifecycle, options } = context
  const { phase } = lifecycle
  const expect = engine.view ? expectedBy(options, engine.view) : options.expect
  const engineBlocker = driver.blocker
  if (engineBlocker?.remedy !== undefined) return { call, ...engineBlocker, remedy: engineBlocker.remedy }
  const awaitsMembers = phase === 'joining' && (!engine.view || lacksMembers(options, engine.view))
  const { provider, receivedBytes } = transfer
  if (engineBlocker === null && provider !== undefined && phase !== 'leaving') {
    const remedy = `${provider.name} is sending the group's state, ${Math.round(receivedBytes / 1e6)} MB so far`
    return { call: 'join', reason: 'state', members: [provider.name], remedy }
  }
  const seatless = engineBlocker === null && phase === 'joining' ? withoutSeat(context) : null
  if (seatless !== null) return seatless
  const blocker = engineBlocker ?? (awaitsMembers ? { reason: 'members' as const, members: [] } : null)
  if (blocker?.reason === 'window' && blocker.members.every(name => isReceiving(name, engine))) {
    const receivers = clause(blocker.members, 'is', 'are')
    const remedy =
      `${receivers} still receiving the group's state, and cannot buffer more messages meanwhile. ` +
      'Wait, or raise limits.heldBytesMax there'
    return { call, ...blocker, remedy }
  }
  if (blocker === null) return null
  if (blocker.reason === 'members' && engine.view && awaitsStakeholders(engine.view))
    return tooFewStakeholders(call, engine.view, context)
  if (blocker.reason === 'search' && !options.voter && options.roster !== undefined)
    return { call, reason: 'search', members: options.roster, remedy: `${unlisted(options)}. ${ifRunning(context)}` }
  if (blocker.reason === 'search' && (options.witness || !options.voter)) {
    const who = options.witness ? 'a witness' : 'a client (voter: false)'
    const mayServe = options.witness && options.log !== undefined && options.servers !== undefined
    const advice = mayServe
      ? `a new group needs all ${options.servers} servers. Start the other servers, each with its own name`
      : `${who} does not create a group. Start a member that can create it`
    return { call, ...blocker, remedy: `no group has answered, and ${advice}. ${ifRunning(context)}` }
  }
  if (blocker.reason === 'no-quorum' && phase === 'joining' && options.log !== undefined) {
    // This member does not wait for its own earlier incarnation, because it has that one's log.
    const members = blocker.members.filter(name => name !== engine.self.name || options.servers !== undefined)
    if (journal?.isIncomplete) {
      const remedy =
        'this member lost contact with the group before it had received the whole log. ' +
        `Start or reconnect ${listed(members)}`
      return { call, reason: 'no-quorum', members, remedy }
    }
    const last =
      journal?.persisted.last === undefined
        ? 'If there is no such member, run `tutti log DIR --reform` on the log of a stopped one. This log is empty'
        : `If there is no such member, stop this process and run \`tutti log ${options.log.dir} --reform\``
    return {
      call,
      reason: 'no-quorum',
      members,
      remedy: `${remedyFor('no-quorum', members, context, expect)}. ${last}`,
    }
  }
  const remedy = remedyFor(blocker.reason, blocker.members, context, expect)
  const mayBeDisk = (blocker.reason === 'window' || blocker.reason === 'view-change') && engine.isLogged
  return {
    call,
    ...blocker,
    remedy: mayBeDisk ? `${remedy}. A full or slow log disk there can also be the cause` : remedy,
  }
}

/** This member has the log, but its join waits for the seats. */
function withoutSeat(context: MemberContext): Pending | null {
  const { view, self } = context.engine
  if (view === null) return null
  const rank = view.members.findIndex(({ incarnation }) => incarnation === self.incarnation)
  if (!awaitsSeat(view, rank)) return null
  if (view.seats === undefined && headcount(view) < view.servers!) {
    const problem =
      `a new group with logs needs all ${view.servers} servers for its first start, ` +
      `and has only ${headcount(view)}${absences(view)}`
    return {
      call: 'join',
      reason: 'members',
      members: absentFrom(view.roster, view.members),
      remedy: `${problem}. Start the other servers, or lower \`servers\`. ${ifRunning(context)}`,
    }
  }
  const advice = 'That is normal while servers are starting. If it lasts, check'
  if (view.members[rank].state === 'awaited') {
    const remedy = `this server has not stored the group's log yet. ${advice} the disk and the network of this host`
    return { call: 'join', reason: 'view-change', members: [], remedy }
  }
  const members = view.members
    .filter(peer => peer.state === 'awaited' && (view.seats === undefined || holdsSeat(view, peer)))
    .map(({ name }) => name)
  const remedy =
    `this server is waiting for ${listed(members) || 'a quorum of the servers'} to receive the log. ` +
    `${advice} the disks there`
  return { call: 'join', reason: 'view-change', members, remedy }
}

/** A message to one member waits for its window. */
function heldTell(context: MemberContext, sends: SendManager): Pending | null {
  const { view, engine, options } = context
  for (const { name, incarnation } of view?.members ?? []) {
    const subject = sends.heldFor(incarnation)
    if (subject === undefined) continue
    const isSlow = () => context.engine.crashTolerant?.slowTold.includes(name) === true
    const reason = isSlow() ? 'window' : (engine.crashTolerant?.waitReasonOf(incarnation) ?? 'window')
    const members = reason === 'cap' ? [] : [name]
    const remedy =
      reason === 'window'
        ? `${name} has not read the messages that were sent to it alone. ` +
          "Add a listener for 'told' there, or read faster"
        : remedyFor(reason, members, context, options.expect)
    // Successive waits for a slow reader count as one long wait.
    return { call: 'send', reason, members, remedy, ...(isSlow() ? { lasts: isSlow } : { subject }) }
  }
  return null
}

/** The call only needs answers of other members. */
function unanswered(call: Waiting['call'], context: MemberContext, sends: SendManager): Pending | null {
  const { driver, options } = context
  const subject = call === 'send' ? sends.firstUnconfirmed : undefined
  if (call === 'send' && subject === undefined) return null
  if (call === 'leave' && driver.stats().limitedBy === 'cap') {
    return { call, reason: 'cap', members: [], remedy: remedyFor('cap', [], context, options.expect) }
  }
  const members = driver.unanswered
  const remedy =
    `${clause(members, 'has', 'have')} not answered. Check the process and the network there. ` +
    'To exclude silent members sooner, lower `failureTimeoutMs`'
  return { call, reason: 'unanswered', members, remedy, subject }
}

/** Whether the member does not have the group's state yet. */
const isReceiving = (name: string, { view }: MemberEngine): boolean =>
  view?.members.some(member => member.name === name && member.state === 'awaited') ?? false

/**
 * Returns the remedy for a reason.
 * @param expect  the number of members for which `join` waits
 */
function remedyFor(
  reason: Blocker['reason'],
  members: readonly string[],
  context: MemberContext,
  expect: number,
): string {
  const { options } = context
  const names = listed(members) || 'the missing members'
  switch (reason) {
    case 'no-quorum':
      return (
        `the group has lost its quorum, because ${clause(members, 'is', 'are')} missing. Start or reconnect the ` +
        'missing members. If they are gone for good, run `tutti reform`, or call reform() at a member that is still ' +
        'running'
      )
    case 'window':
      return (
        `${clause(members, 'has', 'have')} not read the messages of the group. Add a listener there, or read faster. ` +
        'A member that only sends should join with receive: false'
      )
    case 'network':
      return (
        `packets reach ${listed(members) || 'the other members'} too slowly or not at all. ` +
        'Check the network and the process there. If only large messages are affected, try `trains: false`'
      )
    case 'cap':
      return 'this member is sending as fast as its `bytesPerSecondMax` allows. Send less, or raise that option'
    case 'log':
      return `the disk with the log of ${names} is full or does not answer. Free space there, or repair the disk`
    case 'view-change':
      return (
        `the members are changing, and ${clause(members, 'has', 'have')} not agreed to the next view yet. ` +
        'If this lasts, check the network there'
      )
    case 'large-message':
      return (
        `${clause(members, 'is', 'are')} sending a large message, which would start over if this member joined now. ` +
        'The group admits this member once that message has arrived. To avoid such waits, send large data as a stream'
      )
    case 'name':
      return (
        `the group still has a member named ${names}, which does not answer. That is normal just after a crash. ` +
        'Wait until the group excludes that member, or pass another `name`'
      )
    case 'refused':
      return (
        'the group refuses this member. If another process has the same `name`, stop it. ' +
        'Otherwise, use the option `log` in the same way as the other members'
      )
    case 'version':
      return outdatedGroup(members)
    case 'answers': {
      const needsNoPort = options.peers !== undefined && !options.voter
      const advice = needsNoPort
        ? networkAdvice(context)
        : `check that ${portsFrom(options.port)} of this host are open`
      return (
        'the group is there, but its answers do not arrive. Its members may be overloaded, or a firewall may drop ' +
        `the answers. If this lasts, ${advice}`
      )
    }
    case 'multicast':
      if (options.peers !== undefined)
        return `only some packets of the group arrive. If this lasts, ${networkAdvice(context)}`
      return (
        'multicast packets of the group do not arrive. A firewall or a switch may drop them. ' +
        'Check the network with `tutti probe`, or use `peers` instead of multicast'
      )
    case 'packet-size':
      return (
        'small packets arrive from the group, but packets of full size do not. ' +
        'Lower `packetBytes`, or repair the MTU of the network path'
      )
    case 'excluded':
      return (
        'the group has excluded this member more than once, so this member pauses for up to 30 s before it rejoins. ' +
        'Check its network and its CPU load'
      )
    case 'members':
      return (
        `the group has fewer than ${expect} members. ` +
        `Start the other members, or lower \`${sizeOption(options, expect)}\`. ${ifRunning(context)}`
      )
    case 'search':
      return `no member that can admit this one has answered yet. If this lasts, ${networkAdvice(context)}`
  }
}

/** The option that makes this member wait for so many. */
const sizeOption = ({ servers }: CheckedOptions, expect: number): string =>
  servers !== undefined && expect <= Math.floor(servers / 2) + 1 ? 'servers' : 'expect'
