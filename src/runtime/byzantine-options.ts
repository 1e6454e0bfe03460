import { TuttiError } from '../base/errors.js'
import type { Key } from '../protocol/byzantine/keys.js'

/** Makes a group of 3k + 1 members tolerate k that behave arbitrarily. */
export interface ByzantineOptions {
  /** This member's private key. */
  key: Key
  /** The public keys of all 4, 7, 10 … members, by name. The same at every member, until `reconfigure` changes them. */
  members: Readonly<Record<string, Key>>
  /** How long a message waits before the members replace the primary. It doubles with each attempt. Default 250. */
  roundTimeoutMs?: number | undefined
  /** Bytes of messages between two checkpoints. The same at every member. Default 32 MiB. */
  checkpointBytes?: number | undefined
  /**
   * This member has never run in the group, so it may vote although too few others are left to admit it, and it waits
   * for a `reconfigure` that adds it. Pass it once, and never after the loss of a disk. Default false.
   */
  firstStart?: boolean | undefined
  /**
   * For tests and demonstrations: joins although another process runs this key, which makes the member faulty. Default
   * false.
   */
  twin?: boolean | undefined
}

export interface ReconfigureOptions {
  /** The public keys of all 4, 7, 10 … members after the change, by name. */
  members: Readonly<Record<string, Key>>
  /** Withdraws this member's approval. The change may still take effect. */
  signal?: AbortSignal | undefined
}

export type CheckedByzantineOptions = {
  readonly [Name in keyof ByzantineOptions]-?: NonNullable<ByzantineOptions[Name]>
}

export const untrusted = (what: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_UNSUPPORTED',
    `a Byzantine group does not support ${what}, which would trust a single member`,
  )
