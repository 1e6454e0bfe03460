// A span says which topics it may have, so that a reader can pass it unread. That is a Bloom filter in five sections:
//
//     channels and first tokens · second tokens · third tokens · later tokens · whole topics
//
// A pattern needs each of its tokens that is no wildcard. An id in the topics fills only its own section and the last,
// so `order.*.paid` is still told from `order.*.sent`. Kept files store the filter: docs/internals/log-format.md.

import type { TopicFilter } from '../../base/archive.js'
import { channelTag } from '../../wire/channel-tags.js'
import { finish, mix } from '../../wire/checksum.js'
import { readU32 } from '../../wire/header.js'
import { PREFIX_BYTES } from '../../wire/packer.js'
import { mayRetain, PAIR, STR_8, topicEnd } from '../../wire/topics.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../messages-record.js'

const SECTION_BYTES = 128
const LATER_TOKENS = 3
const WHOLE_TOPICS = 4
const FILTER_BYTES = 5 * SECTION_BYTES
/** Each of the three bits of a key takes this many bits of its hash. */
const PLACE_BITS = 10

/** What a key in the first section can say about a channel: it has messages, odd topics, or retained messages. */
const USED = -1
const ODD = -2
const RETAINS = -3

const REPLICAS = channelTag('tutti:replicas')
const DOT = 0x2e
/** A wildcard, or a token that other bytes than its UTF-8 can decode to. */
const UNCERTAIN_TOKEN = /^[*>]$|[\ud800-\udfff\ufffd]/

interface Key {
  readonly section: number
  readonly hash: number
}

const sectionAt = (depth: number): number => Math.min(depth, LATER_TOKENS)
const factOf = (channel: number, fact: number): Key => ({ section: 0, hash: finish(channel | 0, fact) })
const tokenHash = (channel: number, depth: number, bytes: Uint8Array, from: number, to: number): number =>
  finish(mix((channel + depth) | 0, bytes, from, to), to - from)
const placeOf = (section: number, hash: number, bit: number): number =>
  8 * SECTION_BYTES * section + ((hash >>> (PLACE_BITS * bit)) & (8 * SECTION_BYTES - 1))

function set(filter: TopicFilter, section: number, hash: number): void {
  for (let bit = 0; bit < 3; bit++) {
    const place = placeOf(section, hash, bit)
    filter[place >> 3] |= 1 << (place & 7)
  }
}

function has(filter: TopicFilter, { section, hash }: Key): boolean {
  for (let bit = 0; bit < 3; bit++) {
    const place = placeOf(section, hash, bit)
    if ((filter[place >> 3] & (1 << (place & 7))) === 0) return false
  }
  return true
}

export const emptyFilter = (): TopicFilter => new Uint8Array(FILTER_BYTES)

/** A copy of a stored filter. Undefined if there is none, or if it has a form that this release does not know. */
export const filterIn = (stored: Uint8Array): TopicFilter | undefined =>
  stored.length === FILTER_BYTES ? new Uint8Array(stored) : undefined

/**
 * Adds a record of messages. If they are not all there, the filter admits everything from then on.
 * @param body  whole, or its head and then its messages
 */
export function addMessages(filter: TopicFilter, [first, second]: readonly Uint8Array[]): void {
  const { channel, count } = messagesHead({ body: first })
  const messages = (first.length === MESSAGES_HEAD_BYTES && second) || first.subarray(MESSAGES_HEAD_BYTES)
  let isOdd = false
  for (let left = count, at = 0; left > 0; left--) {
    const start = at + PREFIX_BYTES
    at = start + readU32(messages, at)
    if (at > messages.length) return void filter.fill(0xff)
    if (messages[start] === PAIR && !addTopic(filter, channel, messages, start, at - start)) isOdd = true
  }
  set(filter, 0, factOf(channel, USED).hash)
  if (isOdd) set(filter, 0, factOf(channel, ODD).hash)
  if (channel === REPLICAS && mayRetain(messages)) set(filter, 0, factOf(channel, RETAINS).hash)
}

/** Returns false if the topic is odd: only decoding would show its tokens. */
function addTopic(filter: TopicFilter, channel: number, bytes: Uint8Array, start: number, length: number): boolean {
  const end = start + topicEnd(bytes, start, length)
  let from = start + (bytes[start + 1] === STR_8 ? 3 : 2)
  // Decoding may drop a byte order mark.
  if (length < 3 || end >= start + length || (bytes[from] === 0xef && bytes[from + 1] === 0xbb)) return false
  let whole = 0
  for (let at = from, depth = 0; at <= end; at++) {
    if (at < end && bytes[at] !== DOT) continue
    const hash = tokenHash(channel, depth, bytes, from, at)
    set(filter, sectionAt(depth++), hash)
    whole ^= hash
    from = at + 1
  }
  set(filter, WHOLE_TOPICS, whole)
  return true
}

/** The keys that every topic has that matches the pattern. */
function keysOf(channel: number, pattern: string): Key[] {
  const tokens = pattern.split('.')
  const keys = tokens.flatMap((token, depth): Key | [] => {
    if (UNCERTAIN_TOKEN.test(token)) return []
    const bytes = Buffer.from(token)
    return { section: sectionAt(depth), hash: tokenHash(channel, depth, bytes, 0, bytes.length) }
  })
  if (keys.length < tokens.length) return keys
  return [...keys, { section: WHOLE_TOPICS, hash: keys.reduce((whole, { hash }) => whole ^ hash, 0) }]
}

/**
 * Returns a test that is true for every filter to which a wanted message was added, and for few others.
 * @param patterns  undefined: the channel is no bus, and all its messages are wanted
 */
export function filterTest(channel: number, patterns?: readonly string[]): (filter: TopicFilter) => boolean {
  const used = factOf(channel, USED)
  const choices = patterns?.map(pattern => [used, ...keysOf(channel, pattern)]) ?? [[used]]
  if (patterns !== undefined) choices.push([factOf(channel, ODD)], [factOf(REPLICAS, RETAINS)])
  return filter => choices.some(keys => keys.every(key => has(filter, key)))
}
