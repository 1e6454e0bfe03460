import { type Check, flag, number, objectOf, optional, text } from '../../formats.js'
import { decodeValue, encodeValue, isObject } from './values.js'

/** The sockets to which a command applies, as `BroadcastOptions` without sets. */
export interface Target {
  readonly rooms: readonly string[]
  readonly except: readonly string[]
  readonly flags: {
    readonly volatile?: boolean
    readonly compress?: boolean
    readonly local?: boolean
    readonly timeout?: number
  }
}

/** Whether the target includes a socket in these rooms. */
export const matches = (to: Target, rooms: readonly string[]): boolean =>
  (to.rooms.length === 0 || rooms.some(room => to.rooms.includes(room))) &&
  !rooms.some(room => to.except.includes(room))

/** The state of a client's connection, with which it can continue at another server. */
export interface ClientSession {
  /** The id of the socket. `pid` is the client's secret, which identifies the session. */
  readonly sid: string
  readonly pid: string
  readonly rooms: readonly string[]
  readonly data: unknown
}

/** A command changes the sockets of a namespace, or queries its servers. Answers refer to it by `request`. */
export type ClusterCommand = {
  readonly nsp: string
  /** Marks a copy in the total order. Servers with `order: 'fifo'` ignore it, because they receive the original. */
  readonly isCopy?: boolean | undefined
  /** With 'save' and 'open': the sender's time of day at the call. Absent before 0.7. */
  readonly timeOfDay?: number | undefined
} & (
  | {
      readonly type: 'broadcast'
      readonly to: Target
      readonly data: readonly unknown[]
      /** Number of the acknowledgement that the client returns to its own server. Only release 0.1 sends it. */
      readonly ackId?: number | undefined
      readonly request?: number | undefined
    }
  | { readonly type: 'join' | 'leave'; readonly to: Target; readonly rooms: readonly string[] }
  | { readonly type: 'disconnect'; readonly to: Target; readonly close: boolean }
  | { readonly type: 'fetch'; readonly to: Target; readonly request: number }
  | { readonly type: 'emit'; readonly data: readonly unknown[]; readonly request?: number | undefined }
  /** The session's client is connected to the sender, or has just lost that connection. */
  | { readonly type: 'save'; readonly session: ClientSession; readonly isConnected: boolean }
  /** The session's client is reconnecting, so its old connection is lost. */
  | { readonly type: 'restore'; readonly pid: string; readonly request: number }
  | { readonly type: 'forget'; readonly pid: string }
  /**
   * The sender enters or leaves the cluster. `keepMs` is its setting, for the dedicated servers. A server repeats
   * 'open' as its heartbeat.
   */
  | { readonly type: 'open' | 'close'; readonly keepMs?: number | undefined }
)

/** A part of a server's answer to a request. */
export interface ServerAnswer {
  readonly request: number
  readonly isLast: boolean
  readonly value?: unknown
  readonly error?: string | undefined
}

const isTarget = objectOf({ rooms: Array.isArray, except: Array.isArray, flags: isObject })
const isSession = objectOf({ sid: text, pid: text, rooms: Array.isArray })
const isAnswer = objectOf({ request: number, isLast: flag, error: optional(text) })

const COMMANDS: Readonly<Record<ClusterCommand['type'], Check>> = {
  broadcast: objectOf({ to: isTarget, data: Array.isArray, ackId: optional(number), request: optional(number) }),
  join: objectOf({ to: isTarget, rooms: Array.isArray }),
  leave: objectOf({ to: isTarget, rooms: Array.isArray }),
  disconnect: objectOf({ to: isTarget, close: flag }),
  fetch: objectOf({ to: isTarget, request: number }),
  emit: objectOf({ data: Array.isArray, request: optional(number) }),
  save: objectOf({ session: isSession, isConnected: flag, timeOfDay: optional(number) }),
  restore: objectOf({ pid: text, request: number }),
  forget: objectOf({ pid: text }),
  open: objectOf({ keepMs: optional(number), timeOfDay: optional(number) }),
  close: isObject,
}

const isCommand = (value: unknown): value is ClusterCommand =>
  isObject(value) &&
  text(value.nsp) &&
  Object.hasOwn(COMMANDS, String(value.type)) &&
  COMMANDS[value.type as ClusterCommand['type']](value)

/** @throws if the command contains a value that no client can receive either, such as a bigint */
export const encodeCommand = (command: ClusterCommand): Uint8Array => encodeValue(command)
export const encodeAnswer = (answer: ServerAnswer): Uint8Array => encodeValue(answer)

/** Decodes a command. Returns undefined if the bytes are malformed. */
export const decodeCommand = (bytes: unknown): ClusterCommand | undefined => decodeChecked(bytes, isCommand)
export const decodeAnswer = (bytes: unknown): ServerAnswer | undefined =>
  decodeChecked(bytes, (value): value is ServerAnswer => isAnswer(value))

function decodeChecked<T>(bytes: unknown, check: (value: unknown) => value is T): T | undefined {
  try {
    const value = decodeValue(bytes as Uint8Array)
    return check(value) ? value : undefined
  } catch {
    return undefined
  }
}
