// Packets, queues and logs know a channel by its tag, which has 32 bits. Among 10,000 names, two have the same tag in
// one of 100 groups. So the messages of an application's channel also carry a *check*: a second hash of the name. A
// member treats a message with another check like one for a channel that it has not opened.

import { hash } from 'node:crypto'
import { channelTag } from './channel-tags.js'
import { readU16, readU32, writeU16, writeU32 } from './header.js'

export const CHECK_BYTES = 6
/** In a packet, a check stands before a message: this byte, with which no length begins, and the check. */
export const CHECK_MARK = 0x81
export const MARKED_CHECK_BYTES = 1 + CHECK_BYTES

const WORD = 2 ** 32

export interface ChannelId {
  /** 0: the group itself. */
  readonly tag: number
  /** 0: none. The group and tutti's own channels need none, and a log from before 0.11 has none. */
  readonly check: number
}

export const OF_GROUP: ChannelId = { tag: 0, check: 0 }

export const readCheck = (b: Uint8Array, at: number): number => readU16(b, at) * WORD + readU32(b, at + 2)

export function writeCheck(b: Uint8Array, at: number, check: number): void {
  writeU16(b, at, Math.floor(check / WORD))
  writeU32(b, at + 2, check >>> 0)
}

/** The id of an application's channel. */
export const channelIdOf = (name: string): ChannelId => ({
  tag: channelTag(name),
  check: readCheck(hash('sha256', name, 'buffer'), 0) || 1,
})

/** Whether two equal tags with these checks stand for the same channel. Without a check, the tag alone decides. */
export const doChecksAgree = (a: number, b: number): boolean => a === b || a === 0 || b === 0

export const isSameChannel = (a: ChannelId, b: ChannelId): boolean => a.tag === b.tag && doChecksAgree(a.check, b.check)
