import { at, type WorkloadCheckers } from '../../cluster/checker.js'
import { matches } from '../topics/history.js'
import type { Consumer, FeedHistory, Placed, Refusal } from './history.js'

export const FEED_EXCEPTIONS = [
  'a position beyond the retention',
  'a lookup beyond the retention',
  'a cursor that the backup or the survivor lacked',
  'a message that the backup or the survivor lacked',
] as const
type FeedException = (typeof FEED_EXCEPTIONS)[number]

export const FEED_CHECKERS: WorkloadCheckers<FeedHistory, FeedException> = {
  /** A consumer gets only what the final log has at that index, and only what it has asked for. */
  *'feed-no-orphan'({ consumers, log, publications }) {
    const numbers = new Map(log.map(({ index, number }) => [index, number]))
    for (const { name, pattern, receipts, beginning } of consumers)
      for (const { process, atMs, index, number, topic } of receipts) {
        const got = `gave ${name} message ${number} with the index ${index}`
        if (numbers.get(index) !== number) yield { process, atMs, what: `${got}, which the final log lacks` }
        else if (topic !== publications[number].topic || !matches(pattern, topic))
          yield { process, atMs, what: `${got} and the wrong topic ${topic}` }
        else if (beginning?.is === 'cursor' && index <= beginning.index)
          yield { process, atMs, what: `${got}, which is not after its cursor` }
      }
  },

  *'feed-no-duplicate'({ consumers }) {
    for (const { name, receipts } of consumers)
      for (const [index, [, again]] of Map.groupBy(receipts, ({ index }) => index))
        if (again) yield { process: again.process, atMs: again.atMs, what: `gave ${name} the index ${index} again` }
  },

  *'feed-order'({ consumers }) {
    for (const { name, receipts } of consumers)
      for (const [i, { process, atMs, index }] of receipts.entries())
        if (index < receipts[i - 1]?.index)
          yield { process, atMs, what: `gave ${name} the index ${index} after ${receipts[i - 1].index}` }
  },

  *'feed-no-gap'(history) {
    for (const consumer of history.consumers) {
      const [missing] = missingOf(consumer, history)
      const next = missing && consumer.receipts.find(({ index }) => index > missing.index)
      if (next) yield { process: next.process, atMs: next.atMs, what: `skipped ${textOf(missing, consumer)}` }
    }
  },

  /** Once the faults have ended, each consumer reads to the end of the log, also one that was stopped meanwhile. */
  *'feed-progress'(history) {
    for (const consumer of history.consumers) {
      const last = Math.max(0, ...consumer.receipts.map(({ index }) => index))
      const missing = consumer.isLive && missingOf(consumer, history).find(({ index }) => index > last)
      if (missing) yield { process: consumer.name, what: `never got ${textOf(missing, consumer)}` }
    }
  },

  /** A subscription throws only if its position has expired, or if a restore or a re-form has removed it. */
  *'feed-justified-error'({ consumers }) {
    for (const consumer of consumers)
      for (const refusal of consumer.refusals) {
        const { process, atMs, code, index, reaches, expiredUpTo, sharedUpTo, advice } = refusal
        const position = index === undefined ? `its ${consumer.beginning?.is}` : `the index ${index}`
        const facts = [
          `ended ${consumer.name} at ${position} with ${code}`,
          `the logs began after ${reaches.join(', ')}`,
          `the retention after ${expiredUpTo}`,
          ...(sharedUpTo < Infinity ? [`the histories parted after ${sharedUpTo}`] : []),
          ...(advice === undefined ? [] : [`it advised ${advice}`]),
        ]
        yield excuseOf(refusal, consumer) ?? { process, atMs, what: facts.join('; ') }
      }
  },

  /** A server that calls itself healthy has every message within the retention. */
  *'feed-whole-server'({ healthChecks }) {
    for (const { process, atMs, reach, expiredUpTo } of healthChecks)
      if (reach > expiredUpTo)
        yield { process, atMs, what: `was healthy without the messages from ${expiredUpTo + 1} to ${reach}` }
  },

  /** The final log has each publication at most once, and each durable one that has resolved. */
  *'publish-once'({ publications, log }) {
    const places = Map.groupBy(log, ({ number }) => number)
    for (const [number, publication] of publications.entries()) {
      const { process, isDurable, outcome, isForfeit } = publication
      const indexes = places.get(number)?.map(({ index }) => index) ?? []
      const subject = `published message ${number} ${at(publication)}`
      if (indexes.length > 1) yield { process, what: `${subject}, which has the indexes ${indexes.join(', ')}` }
      else if (indexes.length === 0 && isDurable && outcome === 'resolved')
        yield isForfeit
          ? 'a message that the backup or the survivor lacked'
          : { process, what: `${subject}, which resolved but is not in the final log` }
    }
  },

  /** A publisher looks a doubtful message up, so a call rejects only if its member leaves or the lookup fails. */
  *'publish-known-fate'({ publications }) {
    for (const [number, publication] of publications.entries()) {
      const { process, outcome = 'resolved', cause, wasLeaving, expiredUpTo = 0 } = publication
      if (outcome === 'resolved' || wasLeaving) continue
      if (cause === 'ERR_TUTTI_CURSOR' && expiredUpTo > 0) yield 'a lookup beyond the retention'
      else yield { process, what: `got ${outcome} for message ${number}, which it published ${at(publication)}` }
    }
  },
}

const textOf = ({ index, number }: Placed, { name }: Consumer): string =>
  `message ${number} with the index ${index} for ${name}`

function excuseOf(refusal: Refusal, { beginning }: Consumer): FeedException | undefined {
  const { code, index, reaches, expiredUpTo, sharedUpTo, advice } = refusal
  if (code !== 'ERR_TUTTI_CURSOR' || (index === undefined && beginning?.is === 'start')) return undefined
  // A cursor at the last shared index may name a view that is not shared.
  const isRemoved = index !== undefined && index >= sharedUpTo
  if (advice !== undefined)
    return isRemoved && advice === sharedUpTo ? 'a cursor that the backup or the survivor lacked' : undefined
  // A log that lacks the message of a cursor may be unable to tell whether it is of this history. Only the logs' time
  // records could tell which index a time has, so any trimmed log may lack it.
  const needed = Math.max(1, Math.min(index ?? 0, sharedUpTo))
  const isGone = needed <= expiredUpTo && (isRemoved || reaches.every(reach => reach >= needed))
  return isGone ? 'a position beyond the retention' : undefined
}

/** The messages of the log that a consumer must get, and has not got. */
export function missingOf(consumer: Consumer, { log, publications }: FeedHistory): Placed[] {
  const { pattern, receipts, beginning } = consumer
  if (beginning === undefined) return []
  const isDue = ({ index, number }: Placed): boolean => {
    if (index >= receipts[0]?.index) return true
    if (beginning.is === 'time') return publications[number].atMs > beginning.atMs
    return index > beginning.index
  }
  const first = log.findIndex(isDue)
  const got = new Set(receipts.map(({ index }) => index))
  return log
    .slice(first < 0 ? log.length : first)
    .filter(({ index, number }) => !got.has(index) && matches(pattern, publications[number].topic))
}
