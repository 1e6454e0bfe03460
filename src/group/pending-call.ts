import type { Blocker } from '../protocol/engine/engine.js'
import type { MemberEngine } from '../protocol/engine/member-engine.js'
import type { MemberContext } from '../runtime/context.js'
import type { CheckedOptions } from '../runtime/options.js'
import type { SendManager } from '../runtime/send-manager.js'
import type { ServiceRegistry } from '../runtime/service-registry.js'
import type { Transfer } from '../runtime/transfer.js'
import type { Pending, Waiting } from '../runtime/wait-monitor.js'
import { mayConfirm } from '../wire/minority.js'
import { holdsSeat } from '../wire/seats.js'
import { awaitsSeat } from '../wire/topology.js'
import { type AgreedView, headcount, lacksVoters } from '../wire/view-codec.js'

/** Returns the application's call that is waiting now, or null. An excluded member counts as waiting in `join`. */
export function pendingCall(
  context: MemberContext,
  sends: SendManager,
  services: ServiceRegistry,
  transfer: Transfer,
): Pending | null {
  const { phase } = context.lifecycle
  if (phase === 'closed') return null
  const call = phase === 'leaving' ? 'leave' : phase === 'joined' && context.engine.view ? 'send' : 'join'
  return (
    blocked(call, context, transfer) ??
    tooFewVoters(call, context) ??
    services.pending ??
    heldTell(context, sends) ??
    unanswered(call, context, sends)
  )
}

/**
 * The number of members for which `join` waits. A founder of 0.2 admits a member without a log to its provisional
 * lineage, and the first message of that member would make the empty log a second history.
 */
export const expectedBy = ({ expect, log, byzantine }: CheckedOptions, view: AgreedView): number => {
  // The group may have become smaller than the options say.
  if (byzantine !== undefined) return Math.min(expect, view.members.length)
  return view.logged && log === undefined ? Math.max(expect, view.expect) : expect
}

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

export function blamingSecrets(pending: Pending | null): Pending | null {
  if (pending === null || !ABSENCES.includes(pending.reason)) return pending
  const problem = "a process with this group's name has a different secret, or only one side has any"
  return { ...pending, remedy: `${problem}: compare the secrets first. Otherwise, ${pending.remedy}` }
}

/** Without a link all others seem absent, and the usual remedies, such as `reform`, would do harm. */
export const blamingLink = (pending: Pending | null, problem: string): Pending | null =>
  pending === null || pending.reason === 'log' ? pending : { ...pending, remedy: problem }

const DAMAGED =
  "this member's log is damaged, and is replaced once a majority of the servers runs without it: start the others"

export const blamingDamage = (pending: Pending | null): Pending | null =>
  pending?.call === 'join' ? { ...pending, reason: 'log', remedy: DAMAGED } : pending

/** Writes, locks and leaders wait while the view is smaller than `quorumMin`, or provisional. So may safe sends. */
function tooFewVoters(call: Waiting['call'], { options, engine }: MemberContext): Pending | null {
  if (call !== 'send' || engine.view === null) return null
  if (!mayConfirm(engine.view)) {
    const remedy = `this member's group has only ${headcount(engine.view)} of ${engine.view.servers} \`servers\`, so it has no leader, and safe messages, locks and writes wait: start or reconnect the others`
    return { call, reason: lacksVoters(engine.view) ? 'voters' : 'members', members: [], remedy }
  }
  if (!lacksVoters(engine.view)) {
    const remedy = `this member is in a new group with fewer than ${engine.view.expect} members (\`${sizeOption(options, engine.view.expect)}\`), so it has no leader, and locks and writes wait: start or reconnect the others`
    return engine.view.expect > 0 ? { call, reason: 'members', members: [], remedy } : null
  }
  const remedy = `the group has fewer than ${engine.view.quorumMin} voters (\`quorumMin\`), so it has no leader, and locks and writes wait: start or reconnect the others`
  return { call, reason: 'voters', members: [], remedy }
}

/** This member lacks a view or the state, or can send nothing. */
function blocked(
  call: Waiting['call'],
  { driver, engine, journal, lifecycle, options }: MemberContext,
  transfer: Transfer,
): Pending | null {
  const { phase } = lifecycle
  const expect = engine.view ? expectedBy(options, engine.view) : options.expect
  const engineBlocker = driver.blocker
  if (engineBlocker?.remedy !== undefined) return { call, ...engineBlocker, remedy: engineBlocker.remedy }
  const lacksMembers = phase === 'joining' && (!engine.view || headcount(engine.view) < expect)
  const { provider, receivedBytes } = transfer
  if (engineBlocker === null && provider !== undefined && phase !== 'leaving') {
    const remedy = `${provider.name} sends the group's state, ${Math.round(receivedBytes / 1e6)} MB so far`
    return { call: 'join', reason: 'state', members: [provider.name], remedy }
  }
  const seatless = engineBlocker === null && phase === 'joining' ? withoutSeat(engine) : null
  if (seatless !== null) return seatless
  const blocker = engineBlocker ?? (lacksMembers ? { reason: 'members' as const, members: [] } : null)
  if (blocker?.reason === 'window' && blocker.members.every(name => isReceiving(name, engine))) {
    const names = blocker.members.join(', ')
    const remedy = `${names} cannot keep more messages while it receives the group's state: wait, or raise limits.heldBytesMax there`
    return { call, ...blocker, remedy }
  }
  if (blocker === null) return null
  if (blocker.reason === 'search' && (options.witness || !options.voter)) {
    const who = options.witness ? 'a witness' : 'a member without a vote'
    const mayServe = options.witness && options.log !== undefined && options.servers !== undefined
    const advice = mayServe
      ? `a new one needs all ${options.servers} servers: start the others, each with its own name`
      : `${who} does not found one: start another member`
    const remedy = `no group has answered, and ${advice}, or check the network with \`tutti probe\``
    return { call, ...blocker, remedy }
  }
  if (blocker.reason === 'no-quorum' && phase === 'joining' && options.log !== undefined) {
    // This member does not wait for its own earlier incarnation, because it has that one's log.
    const members = blocker.members.filter(name => name !== engine.self.name || options.servers !== undefined)
    if (journal?.isIncomplete) {
      const remedy = `this member has lost the group before it had the whole log: start or reconnect ${members.join(', ')}`
      return { call, reason: 'no-quorum', members, remedy }
    }
    const last = `if none is, stop this one and run \`tutti log ${options.log.dir} --reform\``
    return {
      call,
      reason: 'no-quorum',
      members,
      remedy: `${remedyFor('no-quorum', members, options, expect)}; ${last}`,
    }
  }
  const remedy = remedyFor(blocker.reason, blocker.members, options, expect)
  const mayBeDisk = (blocker.reason === 'window' || blocker.reason === 'view-change') && engine.isLogged
  return { call, ...blocker, remedy: mayBeDisk ? `${remedy}; or the disk of the log there is full or slow` : remedy }
}

/** This member has the log, but its join waits for the seats. */
function withoutSeat({ view, self }: MemberEngine): Pending | null {
  if (view === null) return null
  const rank = view.members.findIndex(({ incarnation }) => incarnation === self.incarnation)
  if (!awaitsSeat(view, rank)) return null
  if (view.seats === undefined && headcount(view) < view.servers!) {
    const problem = `a group with logs begins only when all ${view.servers} servers are there, not ${headcount(view)}`
    return {
      call: 'join',
      reason: 'members',
      members: [],
      remedy: `${problem}: start the others, or lower \`servers\``,
    }
  }
  const members = view.members
    .filter(peer => peer.state === 'awaited' && (view.seats === undefined || holdsSeat(view, peer)))
    .map(({ name }) => name)
  const remedy = `this member's new seat counts once ${members.join(', ') || 'a quorum'} has the log: wait, or check the disk there`
  return { call: 'join', reason: 'view-change', members, remedy }
}

/** A message to one member waits for its window. */
function heldTell(context: MemberContext, sends: SendManager): Pending | null {
  const { view, engine, options } = context
  for (const { name, incarnation } of view?.members ?? []) {
    const subject = sends.heldFor(incarnation)
    if (subject === undefined) continue
    const isSlow = () => context.engine.slowTold?.includes(name) === true
    const reason = isSlow() ? 'window' : (engine.waitReasonOf?.(incarnation) ?? 'window')
    const members = reason === 'cap' ? [] : [name]
    const remedy =
      reason === 'window'
        ? `${name} has not read the messages to it: add a listener for 'told' there, or read faster`
        : remedyFor(reason, members, options, options.expect)
    // Successive waits for a slow reader count as one long wait.
    return { call: 'send', reason, members, remedy, ...(isSlow() ? { lasts: isSlow } : { subject }) }
  }
  return null
}

/** The call only needs answers of other members. */
function unanswered(call: Waiting['call'], { driver, options }: MemberContext, sends: SendManager): Pending | null {
  const subject = call === 'send' ? sends.firstUnconfirmed : undefined
  if (call === 'send' && subject === undefined) return null
  if (call === 'leave' && driver.stats().limitedBy === 'cap') {
    return { call, reason: 'cap', members: [], remedy: remedyFor('cap', [], options, options.expect) }
  }
  const members = driver.unanswered
  const remedy = `no answer of ${members.join(', ')} has arrived: check the process and the network there, or lower \`failureTimeoutMs\``
  return { call, reason: 'unanswered', members, remedy, subject }
}

/** Whether the member does not have the group's state yet. */
const isReceiving = (name: string, { view }: MemberEngine): boolean =>
  view?.members.some(member => member.name === name && member.state === 'awaited') ?? false

/** The number of ports from which the members of one host take theirs; see src/node/network/udp-network.ts. */
const PORTS = 16

/**
 * Returns the remedy for a reason.
 * @param port  the group's port
 * @param expect  the number of members for which `join` waits
 */
function remedyFor(
  reason: Blocker['reason'],
  members: readonly string[],
  options: CheckedOptions,
  expect: number,
): string {
  const { port } = options
  const names = members.join(', ') || 'the missing members'
  switch (reason) {
    case 'no-quorum':
      return `the group has lost its quorum without ${names}: start them again, or call reform() at a member that is still running`
    case 'window':
      return `${names} ${members.length === 1 ? 'has' : 'have'} not read the messages of the group: add a listener there, read faster, or join there with receive: false`
    case 'network':
      return `packets reach ${members.join(', ') || 'the others'} too slowly or not at all: check the network and the process there, and try \`trains: false\` if only large messages suffer`
    case 'cap':
      return 'this member sends as much as its `bytesPerSecondMax` allows: send less, or raise it'
    case 'log':
      return `the disk with the message log of ${names} is full or does not answer: free space there, or repair it`
    case 'view-change':
      return `${names} ${members.length === 1 ? 'has' : 'have'} not agreed to the next view yet: if this lasts, check the network there`
    case 'name':
      return `the group has a member named ${names} that does not answer: wait until the group excludes it, or pass another \`name\``
    case 'refused':
      return 'the group refuses this member: stop the other process with its `name`, or use the option `log` as the group does'
    case 'answers':
      return `the group is there, but its answers do not arrive: open the UDP ports ${port} to ${port + PORTS - 1} in the firewall of this host`
    case 'multicast':
      return `multicast packets of the group do not arrive: check the firewall and the switch with \`tutti probe\`, or use \`peers\``
    case 'packet-size':
      return 'packets of full size do not arrive from the group: lower `packetBytes`, or repair the MTU of the path'
    case 'excluded':
      return 'the group has excluded this member more than once, so it waits for up to 30 s: check its network and its CPU load'
    case 'members':
      return `the group has fewer than ${expect} members: start the others, or lower \`${sizeOption(options, expect)}\``
    case 'search':
      return 'no coordinator of the group has answered yet: check the network with `tutti probe`'
  }
}

/** The option that makes this member wait for so many. */
const sizeOption = ({ servers }: CheckedOptions, expect: number): string =>
  servers !== undefined && expect <= Math.floor(servers / 2) + 1 ? 'servers' : 'expect'
