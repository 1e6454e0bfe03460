import type { Engine, Hindrance } from '../engine/engine.js'
import type { View } from '../types.js'
import type { CheckedOptions } from './options.js'
import type { Sent } from './send-queue.js'
import type { StateTransfer } from './state-transfer.js'

/** A call that has not finished after two seconds. */
export interface Waiting {
  readonly call: 'join' | 'send' | 'leave'
  /** docs/errors.md lists the reasons. */
  readonly reason: Hindrance['reason'] | 'members' | 'state' | 'unanswered'
  /** Names of the members for which the group waits, as far as this member knows. */
  readonly members: readonly string[]
  /** A remedy, in one sentence. */
  readonly remedy: string
}

/** How long a call may take before it is reported. */
const REPORT_AFTER_MS = 2_000
const LOOK_MS = 500

/** A call that only needs answers of other members. */
interface Awaited {
  readonly waiting: Waiting
  /** Distinguishes one send from the next. */
  readonly sent?: Sent
}

/** The parts of a group that the watch uses. */
export interface WaitHost {
  after(ms: number, fire: () => void): void
  /** The call that waits now; null: none does. */
  pending(): Waiting | null
  /** The call that needs answers, if `pending` finds none. */
  awaited(): Awaited | null
  report(waiting: Waiting): void
}

/** Reports why a call does not finish, and reports again when the reason changes. */
export class WaitWatch {
  readonly #host: WaitHost
  #call: Waiting['call'] | null = null
  #sent: Sent | undefined
  #waitedMs = 0
  #isRunning = false
  #reported = ''

  constructor(host: WaitHost) {
    this.#host = host
  }

  /** A call may have to wait. */
  begin(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#host.after(LOOK_MS, () => this.#look())
  }

  #look(): void {
    this.#isRunning = false
    const pending = this.#host.pending()
    const awaited = pending === null ? this.#host.awaited() : null
    const waiting = pending ?? awaited?.waiting ?? null
    if (waiting?.call !== this.#call || (awaited !== null && awaited.sent !== this.#sent)) {
      this.#sent = awaited?.sent
      this.#call = waiting?.call ?? null
      this.#waitedMs = 0
      this.#reported = ''
    }
    if (waiting === null) return
    this.#waitedMs += LOOK_MS
    const hasCause = pending !== null || waiting.members.length > 0
    if (hasCause && this.#waitedMs >= REPORT_AFTER_MS && waiting.remedy !== this.#reported) {
      this.#reported = waiting.remedy
      // The progress of a transfer would otherwise be reported at each look.
      if (waiting.reason === 'state') this.#waitedMs = 0
      this.#host.report(waiting)
    }
    this.begin()
  }
}

export type Phase = 'joining' | 'joined' | 'leaving' | 'closed'

/** The call of the application that waits now, or null. An excluded member joins again. @param view  the last one, or null  @param transfer  of the state */
export function pendingCall(
  obstacle: Hindrance | null,
  engine: Engine,
  phase: Phase,
  view: View | null,
  transfer: Pick<StateTransfer, 'provider' | 'receivedBytes'>,
  { port, expect }: CheckedOptions,
): Waiting | null {
  if (phase === 'closed') return null
  const call = phase === 'leaving' ? 'leave' : phase === 'joined' && engine.standing.hasView ? 'send' : 'join'
  const lacksMembers = phase === 'joining' && (view?.members.length ?? 0) < expect
  const { provider, receivedBytes } = transfer
  if (obstacle === null && provider !== undefined && phase !== 'leaving') {
    const remedy = `${provider.name} sends the state of the group, ${Math.round(receivedBytes / 1e6)} MB so far`
    return { call: 'join', reason: 'state', members: [provider.name], remedy }
  }
  const hindrance = obstacle ?? (lacksMembers ? { reason: 'members' as const, members: [] } : null)
  if (hindrance?.reason === 'window' && hindrance.members.every(name => isReceiving(name, engine))) {
    const names = hindrance.members.join(', ')
    const remedy = `${names} cannot keep more messages while it receives the state of the group: wait, or raise limits.heldBytesMax there`
    return { call, ...hindrance, remedy }
  }
  return hindrance && { call, ...hindrance, remedy: remedyFor(hindrance.reason, hindrance.members, port, expect) }
}

/** The call that needs answers of `members`, or null. @param unsafe  a safe send that is not settled */
export function awaitedCall(phase: Phase, unsafe: Sent | undefined, members: readonly string[]): Awaited | null {
  if (phase === 'closed' || (phase === 'joined' && unsafe === undefined)) return null
  const call = phase === 'joined' ? 'send' : phase === 'joining' ? 'join' : 'leave'
  const remedy = `no answer of ${members.join(', ')} has arrived: check the process and the network there, or lower \`failureTimeoutMs\``
  return { waiting: { call, reason: 'unanswered', members, remedy }, sent: call === 'send' ? unsafe : undefined }
}

/** Whether the member does not have the state of the group yet. */
const isReceiving = (name: string, { view }: Engine): boolean =>
  view.members.some(member => member.name === name && member.state === 'awaited')

/** The number of ports from which the members of one host take theirs; see src/node/udp-network.ts. */
const PORTS = 16

/** The remedy for a reason. @param port  of the group  @param expect  the number of members for which `join` waits */
function remedyFor(
  reason: Exclude<Waiting['reason'], 'state' | 'unanswered'>,
  members: readonly string[],
  port: number,
  expect: number,
): string {
  const names = members.join(', ') || 'the missing members'
  switch (reason) {
    case 'no-quorum':
      return `the group has lost its quorum without ${names}: start them again, or call reform() at a member that is still running`
    case 'window':
      return `${names} ${members.length > 1 ? 'have' : 'has'} not read the messages of the group: add a listener there, or join there with receive: false`
    case 'log':
      return `the disk with the message log of ${names} is full: free space there`
    case 'view-change':
      return `${names} ${members.length > 1 ? 'have' : 'has'} not agreed to the next view yet: if this lasts, check the network there`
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
      return 'the group has excluded this member more than once, so it waits for up to 30 s: check its network and its processor load'
    case 'members':
      return `the group has fewer than ${expect} members: start the others, or lower \`expect\``
    case 'search':
      return 'no coordinator of the group has answered yet: check the network with `tutti probe`'
  }
}
