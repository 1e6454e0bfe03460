import type { Command } from 'commander'
import type { Group, JoinOptions } from 'tutti'

/** The fields of a command line, not checked yet. */
export type Fields = Readonly<Record<string, unknown>>

/** For each `op`, the names of its fields besides `op` and `id`. */
export type OpFields = Readonly<Record<string, readonly string[]>>

/** What an extension can do with its pipe. */
export interface Pipe {
  readonly group: Group
  /** Writes an event after the messages and views that the group has delivered so far. */
  event(name: string, fields?: object): void
  /** Writes an event at once. */
  eventNow(name: string, fields?: object): void
  /** Resolves when the program has read enough for further events. Rejects if the output is closed. */
  drained(): Promise<void>
  /** The size of the events that the program has not read. */
  unreadBytes(): number
  /** Aborts when the program has asked to leave, so that no response can be expected of it any more. */
  readonly leaving: AbortSignal
  /** Aborts at the end of the input, after which no response can come. */
  readonly inputEnd: AbortSignal
}

/** The event that ends a command. The pipe adds the command's `id`. */
export interface CommandOutcome extends Fields {
  readonly event: string
}

export type PipeOperation = (fields: Fields, signal: AbortSignal) => Promise<CommandOutcome>

/** The commands of an extension, by `op`. Whatever one throws becomes an `error` event with the command's `id`. */
export interface PipeCommands {
  /** Commands that start in input order, after the first view. `leave` waits for them, and then aborts `signal`. */
  readonly operations?: Readonly<Record<string, PipeOperation>>
  /** The program's responses to events. They run at once, even while the member leaves. */
  readonly responses?: Readonly<Record<string, (fields: Fields) => void>>
  /** Like the extension's method of this name, for what a command has begun. */
  awaitsResponses?(): boolean
  /** Called when the member has left. Resolves when the extension has written the events that it had buffered. */
  flushed?(): Promise<unknown> | undefined
}

/** A feature of `tutti pipe` with options, commands and events of its own. `extensions.ts` lists them. */
export interface PipeExtension<Flags = object> {
  /** Its commands. The pipe warns of any field that is not listed here. */
  readonly ops: OpFields
  addOptions?(command: Command): void
  /** Further options for `join`. Throws ERR_TUTTI_OPTION for wrong usage. */
  joinOptions?(flags: Flags): JoinOptions
  /** Whether the group may come to wait for a response of the program. The pipe must then keep reading its input. */
  awaitsResponses?(flags: Flags): boolean
  /** Called when `join` has resolved. */
  open(pipe: Pipe, flags: Flags): PipeCommands
}
