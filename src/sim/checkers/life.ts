import type { Order } from '../../base/types.js'
import type { Payload, TraceChange, TraceMember } from '../trace.js'

/** The parts of a history: processes, their lives, and the messages and views of each life. */

export interface SentMessage {
  /** A key that is the same for the same data. */
  readonly key: string
  /** The order in the command, or else the order of its deliveries. */
  order: Order
  safe: boolean
  /** Place of the command in the trace. */
  readonly line: number
  readonly hasId: boolean
  /** Whether the member had lost its view, and was waiting for another one with the group's state. */
  readonly isOutside: boolean
  /** Id of the view in the event `sent`. */
  sentView: number | undefined
  /** Its lineage, if the trace has it. */
  sentLineage: string | undefined
  /** The sender's time in the view in which the message was packed, if the traces show it. */
  packedIn: Stay | undefined
  /** Whether its sender got an error for it, in which case any member may lack it. */
  refused: boolean
  /** Whether it was refused before it was put into a packet, so that no member can deliver it. */
  isUnsent: boolean
  /** Whether its sender reported that none of the members that continued has it. */
  isLost: boolean
}

export interface Tell {
  readonly key: string
  readonly to: string
  /** Place in the trace. */
  readonly line: number
  refused: boolean
  isUnsent: boolean
}

export interface TracedDelivery {
  readonly key: string
  /** Name of the sender. */
  readonly name: string
  readonly incarnation: string
  readonly view: number
  readonly order: Order
  readonly index: number | undefined
  readonly safe: boolean | 'close'
  /** Place in the trace. */
  readonly line: number
  /** The receiver's time in its view; undefined before the first view. */
  readonly stay: Stay | undefined
  /** The send that this delivery belongs to; undefined if the trace has none. */
  send: SentMessage | undefined
}

export interface Told {
  readonly key: string
  readonly name: string
  readonly incarnation: string
  readonly stay: Stay | undefined
}

/** One member's time in one view. */
export interface Stay {
  /** Position among the stays of its life, from 0. */
  readonly ordinal: number
  readonly lineage: string
  /** Identifies one sequence of indices: the lineage, or with logs its part between two restarts of the whole group. */
  era: string
  readonly id: number
  /** Place of the event `view` in the trace. */
  readonly line: number
  /** Lineage and id: equal for the same view at every member. */
  readonly view: string
  readonly members: readonly TraceMember[]
  readonly incarnations: ReadonlySet<string>
  readonly primary: boolean
  readonly transfer: readonly string[] | undefined
  readonly change: TraceChange | undefined
  /** The previous view of this life. */
  readonly before: Stay | undefined
  /** Whether the member continued from the previous view in the same lineage. */
  readonly isSuccessor: boolean
  /**
   * Whether the member came from the previous view together with others, and so must have delivered the same messages
   * there.
   */
  readonly isShared: boolean
  /**
   * If the application has entered the lineage by reading a log, the index of the last message that it got this way.
   * It has not seen the views that its member installed meanwhile.
   */
  readonly caughtUpTo: number | undefined
  readonly deliveries: TracedDelivery[]
  /**
   * How the stay ended:
   * - `survived`: the member continued to the next view of the lineage.
   * - `open`: the trace ends in this view.
   * - `left`: the member left gracefully.
   * - `broken`: it was excluded, changed its lineage, failed or crashed. Its last messages may be lost.
   */
  end: 'survived' | 'open' | 'left' | 'broken'
  /**
   * Whether the process crashed in the turn in which the view was broken, before it could report every lost message.
   */
  isCutShort: boolean
  /**
   * Whether a firewall has made the member leave this view with survivors, as if the quorum had died. The members that
   * stay in the lineage do not move on together with it, and may lack its last messages.
   */
  isMisled: boolean
}

/** One incarnation of one process. */
export interface Life {
  readonly process: TracedProcess
  /** Position among the lives of its process, from 0. */
  readonly ordinal: number
  /** Empty before the event `ready`. */
  incarnation: string
  /** `live`: it lasts to the end of the trace. `failed`: the member ended with an error. */
  fate: 'live' | 'left' | 'failed' | 'crashed' | 'excluded'
  /** Place of its event `excluded` in the trace; Infinity if there is none. */
  endLine: number
  readonly sends: SentMessage[]
  readonly deliveries: TracedDelivery[]
  /** Whether it has delivered a message from its log. */
  hasReplayed: boolean
  /** Its own messages from before its first view event, which an application that reads late gets in the replay. */
  readonly ownReplayed: string[]
  readonly told: Told[]
  readonly stays: Stay[]
  /** Why it is blocked when the trace ends. A closed window does not count: an application may never read. */
  readonly blockedBy: Set<string>
}

/** One process. It has more than one life only if it was excluded and rejoined. */
export interface TracedProcess {
  readonly id: string
  name: string
  group: string
  /** See the event `ready`. */
  servers?: number | undefined
  /** Whether the trace has its `ready` event, and so the incarnations of its lives. */
  isNamed: boolean
  isLeaving: boolean
  readonly lives: Life[]
  /** Sends of all its lives, in order. `attribute` finds the life that packed each. */
  readonly sends: SentMessage[]
  readonly tells: Tell[]
  /** Place in the trace where a view of it was last broken; -1 if none was. */
  brokenAt: number
  /** The member's last view and incarnation, if its application has no listener or loop in the end. */
  unreadView?: (Pick<Stay, 'lineage' | 'id' | 'view' | 'members'> & { readonly incarnation: string }) | undefined
}

/** Identifies the life that sent a message. */
export const senderOf = (from: { readonly name: string; readonly incarnation: string }): string =>
  `${from.name} ${from.incarnation}`

/** Identifies a life in the same way as `senderOf`. */
export const selfOf = ({ process: { name }, incarnation }: Life): string => senderOf({ name, incarnation })

/**
 * Whether a life is the only one of its name and stayed in one lineage, so that all told messages are in one stream.
 */
export const isUndivided = ({ process, stays }: Life, livesOf: ReadonlyMap<string, number>): boolean =>
  livesOf.get(process.name) === 1 && stays.every(({ lineage }) => lineage === stays[0].lineage)

/** Data that a process sent only once, and that therefore identifies a message. */
export function sentOnce({ sends }: TracedProcess): Set<string> {
  const times = counted(sends, send => send.key)
  return new Set([...times.keys()].filter(key => times.get(key) === 1))
}

/** Data as text for a finding. */
export const shown = (key: string): string => JSON.stringify(key.split(LONG)[0])

/** Member names as text for a finding. */
export const namesOf = (members: readonly { readonly name: string }[]): string =>
  members.map(({ name }) => name).join(' ') || 'nobody'

/** The members of a view with their order, incarnations and votes. */
export const composition = (stay: Stay): string =>
  stay.members.map(({ name, incarnation, voter }) => `${name} ${incarnation} ${voter}`).join(', ')

const LONG = '\0long '
const LONG_FROM = 64
const SHOWN = 40

/** Short texts that stand for the data of messages, because every checker compares and looks up data many times. */
export class Keys {
  readonly #long = new Map<string, string>()

  /** Returns a key that is the same for the same data. */
  of(data: Payload): string {
    const text = typeof data === 'string' ? data : `\0base64 ${data.base64}`
    if (text.length < LONG_FROM) return text
    let key = this.#long.get(text)
    if (key === undefined) {
      key = `${text.slice(0, SHOWN)}… (${text.length} characters)${LONG}${this.#long.size}`
      this.#long.set(text, key)
    }
    return key
  }
}

export function counted<T>(items: readonly T[], keyOfItem: (item: T) => string): Map<string, number> {
  const counts = new Map<string, number>()
  for (const item of items) {
    const key = keyOfItem(item)
    counts.set(key, (counts.get(key) ?? 0) + 1)
  }
  return counts
}
