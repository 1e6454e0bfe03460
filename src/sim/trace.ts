import type { Order } from '../base/types.js'

/**
 * One line of a trace. A trace holds the commands and events of all processes of a run, in the format of `tutti pipe`.
 *
 * `process` identifies the process of a line. A restart changes it, whereas an excluded process keeps it and gets a new
 * incarnation. The lines of one process are in order, but those of different processes need not be, so their traces can
 * simply be concatenated.
 *
 * Some events do not come from `tutti pipe`: `crashed` comes from the program that killed the process, and `state` from
 * the application. The simulator adds `unread-view` and the events of view agreement.
 */
export type TraceLine = TraceCommand | TraceEvent

/** Text, or bytes that are not valid UTF-8. */
export type Payload = string | { readonly base64: string }

interface Line {
  readonly process: string
  /** Milliseconds since the start of the process, or simulated milliseconds. */
  readonly t?: number
}

export type TraceCommand = Line &
  (
    | {
        readonly op: 'send'
        readonly data: Payload
        readonly id?: string
        /** Absent if the option `--order` of `tutti pipe` applies. The deliveries then show the order. */
        readonly order?: Order
        readonly safe?: boolean
      }
    | { readonly op: 'tell'; readonly to: string; readonly data: Payload; readonly id?: string }
    | { readonly op: 'leave' }
    /**
     * The process opens a channel of its group, or a replicated state. Their messages are not in the trace, but have
     * indices in the same total order.
     */
    | { readonly op: 'channel'; readonly name: string }
  )

export interface TraceMember {
  readonly name: string
  readonly incarnation: string
  readonly voter: boolean
}

/** The names in `joined` and `left` of a view's event. */
export interface TraceChange {
  readonly joined: readonly string[]
  readonly left: readonly string[]
}

export type TraceEvent = Line & (MemberEvent | AgreementEvent)

type MemberEvent =
  | {
      readonly event: 'ready'
      readonly name: string
      readonly incarnation: string
      /** Name of the group, in a trace with several groups. */
      readonly group?: string
      /** Present if only a quorum of that many servers may confirm its safe sends. */
      readonly servers?: number
    }
  | {
      readonly event: 'view'
      readonly lineage: string
      readonly id: number
      readonly members: readonly TraceMember[]
      readonly primary: boolean
      /** Names of the members that came from the previous view together with this one. */
      readonly transfer?: readonly string[]
      /** Not in the output of `tutti pipe`, nor for a member of another build. */
      readonly change?: TraceChange
      /** Whether this member's earlier state may differ from the group's. */
      readonly reset?: boolean
    }
  /** The last line of a member whose application has no listener or loop: its view and its incarnation. */
  | {
      readonly event: 'unread-view'
      readonly lineage: string
      readonly id: number
      readonly members: readonly TraceMember[]
      readonly incarnation: string
    }
  | {
      readonly event: 'message'
      readonly from: string
      readonly incarnation: string
      readonly view: number
      readonly order: Order
      /** Present in total order only. */
      readonly index?: number
      /** See `message.token`. Present in total order only, and not in the output of `tutti pipe`. */
      readonly token?: number
      /** Absent if the message is not safe. */
      readonly safe?: boolean | 'close'
      /**
       * The member may have had the message before. Like any message from a log, it comes outside any view, and the
       * checkers count it only if it belongs to the member's next view.
       */
      readonly replay?: boolean
      readonly data: Payload
    }
  | { readonly event: 'told'; readonly from: string; readonly incarnation: string; readonly data: Payload }
  | { readonly event: 'sent'; readonly id: string; readonly view: number; readonly lineage?: string }
  | { readonly event: 'error'; readonly code: string; readonly message: string; readonly id?: string }
  | { readonly event: 'excluded'; readonly incarnation: string }
  | { readonly event: 'merged'; readonly lineage: string; readonly won: boolean }
  | { readonly event: 'blocked'; readonly reason: string; readonly waiting?: readonly string[] }
  | { readonly event: 'unblocked'; readonly reason: string }
  /** The state of the application at a position. `at` names that position in the same way for every member. */
  | { readonly event: 'state'; readonly at: string; readonly state: string }
  /**
   * Shows that the group has logs, so all its messages are safe and in total order. `upTo` is the last index in the
   * application's `state`, or in the log of a witness, which replays nothing of its checkpoint.
   */
  | { readonly event: 'recovered'; readonly orphans?: number; readonly upTo?: number | undefined }
  /** The application has replaced its state with one that contains the messages up to `index`. */
  | { readonly event: 'restore'; readonly index?: number | undefined }
  | { readonly event: 'left' }
  | { readonly event: 'crashed' }

/** A set of seats: their number, and the ranks of the members that hold one. */
export interface TraceSeats {
  readonly count: number
  readonly ranks: readonly number[]
}

/** A vote of an acceptor. Larger ballots are later. `value` is a short name of the value. */
export interface TraceVote {
  readonly ballot: number
  readonly value: string
}

/**
 * A message about the successor of the view with this tag. It appears each time that it is sent. Ranks are those of the
 * closing view, and a ballot is round * 65536 + the rank of its proposer.
 */
export type AgreementEvent =
  | {
      readonly event: 'promised'
      readonly tag: number
      readonly ballot: number
      readonly rank: number
      /** The latest vote of the acceptor. Absent in a proposer's promise to itself. */
      readonly accepted?: TraceVote
    }
  | {
      readonly event: 'proposed'
      readonly tag: number
      readonly ballot: number
      readonly value: string
      /** Ranks of the closing view's voters. */
      readonly voters: readonly number[]
      /**
       * Its seats, and during a change its former ones too. A quorum then is a majority of each, with at least one
       * voter.
       */
      readonly seats?: readonly TraceSeats[]
      /** Whether the value starts a new lineage, as when survivors continue after their quorum has died. */
      readonly founds?: boolean
    }
  /** A firewall has refused a probe in the closing view, which has that lineage and id. */
  | { readonly event: 'misled'; readonly tag: number; readonly lineage: string; readonly view: number }
  | { readonly event: 'accepted'; readonly tag: number; readonly ballot: number; readonly rank: number }
  | {
      readonly event: 'decided'
      readonly tag: number
      readonly value: string
      /** The number of the closing view's voters that continue, if the value starts a new lineage. */
      readonly survivors?: number
    }

/** One line of a trace file, without the newline. */
export const traceText = (line: TraceLine): string => JSON.stringify(line)

/**
 * Reads a trace file. Commands and events that no checker uses are skipped. Throws an Error with the number of the line
 * if a line is not an object with a `process` and the fields of its kind.
 */
export function parseTrace(text: string): TraceLine[] {
  const lines: TraceLine[] = []
  let number = 0
  for (const line of text.split('\n')) {
    number++
    if (line.trim() === '') continue
    let value: unknown
    try {
      value = JSON.parse(line)
    } catch {
      throw new Error(`line ${number} is not JSON`)
    }
    const wrong = judge(value)
    if (wrong !== undefined) throw new Error(`line ${number}: ${wrong}`)
    if (known(value as Fields)) lines.push(value as TraceLine)
  }
  return lines
}

type Fields = Record<string, unknown>
type Check = (value: unknown) => boolean

const string: Check = value => typeof value === 'string'
const count: Check = value => Number.isSafeInteger(value) && (value as number) >= 0
const payload: Check = value => string(value) || (typeof value === 'object' && value !== null && 'base64' in value)
const flag: Check = value => typeof value === 'boolean'
const counts: Check = value => Array.isArray(value) && value.every(count)
const vote: Check = value => {
  const { ballot, value: name } = (value ?? {}) as Fields
  return value === undefined || (count(ballot) && string(name))
}
const seats: Check = value => Array.isArray(value) && value.every(each => count(each?.count) && counts(each.ranks))
const order: Check = value => value === 'fifo' || value === 'causal' || value === 'total'
const safety: Check = value => value === undefined || value === 'close' || flag(value)
const optional =
  (check: Check): Check =>
  value =>
    value === undefined || check(value)
const names: Check = value => value === undefined || (Array.isArray(value) && value.every(string))
const change: Check = value => {
  const { joined, left } = (value ?? {}) as Fields
  return [joined, left].every(list => list !== undefined && names(list))
}
const members: Check = value =>
  Array.isArray(value) && value.every(member => string(member?.name) && string(member?.incarnation))

const COMMANDS: Record<string, Record<string, Check>> = {
  send: { data: payload, order: optional(order), safe: optional(flag) },
  tell: { to: string, data: payload },
  leave: {},
  channel: { name: string },
}
const EVENTS: Record<string, Record<string, Check>> = {
  ready: { name: string, incarnation: string, servers: optional(count) },
  view: { lineage: string, id: count, members, transfer: names, change: optional(change) },
  'unread-view': { lineage: string, id: count, members, incarnation: string },
  message: {
    from: string,
    incarnation: string,
    view: count,
    order,
    index: optional(count),
    token: optional(count),
    safe: safety,
    data: payload,
  },
  told: { from: string, incarnation: string, data: payload },
  sent: { id: string, view: count },
  error: { code: string },
  excluded: { incarnation: string },
  merged: { lineage: string, won: flag },
  blocked: { reason: string },
  unblocked: { reason: string },
  state: { at: string, state: string },
  recovered: { orphans: optional(count), upTo: optional(count) },
  restore: { index: optional(count) },
  left: {},
  crashed: {},
  promised: { tag: count, ballot: count, rank: count, accepted: vote },
  proposed: {
    tag: count,
    ballot: count,
    value: string,
    voters: counts,
    seats: optional(seats),
    founds: optional(flag),
  },
  misled: { tag: count, lineage: string, view: count },
  accepted: { tag: count, ballot: count, rank: count },
  decided: { tag: count, value: string, survivors: optional(count) },
}

const known = (line: Fields): boolean => String(line.op) in COMMANDS || String(line.event) in EVENTS

function judge(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return 'not an object'
  const line = value as Fields
  if (!string(line.process)) return '`process` is missing: the id of the process that the line belongs to'
  if (!string(line.op) && !string(line.event)) return 'neither a command (`op`) nor an event (`event`)'
  const fields = (string(line.op) ? COMMANDS[line.op as string] : EVENTS[line.event as string]) ?? {}
  for (const [field, check] of Object.entries(fields)) {
    if (!check(line[field])) return `\`${field}\` is missing or of the wrong type`
  }
  return undefined
}
