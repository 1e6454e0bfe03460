import type { Key } from '../byzantine/keys.js'
import { TuttiError } from '../errors.js'

/** Makes a group of 3k + 1 members tolerate k that behave arbitrarily. */
export interface ByzantineOptions {
  /** This member's private key. */
  key: Key
  /** The public keys of all 4, 7, 10 … members, by name. The same at every member. */
  members: Readonly<Record<string, Key>>
  /** How long a message waits before the members replace the primary. It doubles with each attempt. Default 250. */
  roundTimeoutMs?: number | undefined
  /** Bytes of messages between two checkpoints. The same at every member. Default 32 MiB. */
  checkpointBytes?: number | undefined
}

export type CheckedByzantineOptions = {
  readonly [Name in keyof ByzantineOptions]-?: NonNullable<ByzantineOptions[Name]>
}

export const untrusted = (what: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_UNSUPPORTED',
    `a Byzantine group does not support ${what}, which would trust a single member`,
  )
