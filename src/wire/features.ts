/**
 * Features let releases with the same protocol version share a group. Each member announces the features of its
 * release, a view carries those that all its members have, and a new behaviour begins and ends with a view
 * (membership/agreement/negotiation.ts).
 *
 * A set of features is a number with up to 53 bits. The bit operators of JavaScript keep only 32 of them, so combine
 * sets with `unionOf` and `commonFeatures`. On the wire, the bits from 32 on have a field of their own, which releases
 * before 0.7 ignore.
 *
 * To add one, take the next bit from 32 on, add it to FEATURES, and test for it with `hasFeature`. If a group can come
 * to depend on it, extend `missingFeature` in negotiation.ts.
 */

const WORD = 2 ** 32
/** The bits of the second word that a number holds exactly. */
const SECOND_WORD_MASK = 2 ** 21 - 1

/** Versioned replicated states, roles, `quorumMin`, and merges by substance. */
export const SHARED_STATE = 1 << 0

/** Voters confirm durable messages to a subscriber without further requests. */
export const SYNC_ON_DELIVERY = 1 << 2

/** `votersMax`, and views with followers (topology.ts). */
export const FOLLOWERS = 1 << 3

/** Members report the arrival of packets, and senders keep a congestion window (src/protocol/congestion). */
export const CONGESTION = 1 << 4

/** Messages of different channels share a packet (channel-tags.ts). */
export const CHANNEL_SWITCHES = 1 << 5

/** Members park unread messages, so that protocols can pass them (docs/internals/flow-control.md). */
export const PARKING = 1 << 6

/** `servers`, and the seats of a group with logs (docs/internals/seats.md). */
export const SEATS = 1 << 7

/**
 * Views carry their lineage's weight, which counts in merges (membership/quorum/precedence.ts). Survivors enter a
 * new lineage together.
 */
export const WEIGHT = 1 << 8

/** A witness fetches the checkpoints of the servers, and a joiner learns where its log departs from the group's. */
export const LOG_UPKEEP = 1 << 9

/** Transactions with chosen ids, heuristic outcomes and lost outcomes. Every voter keeps their tables. */
export const OUTCOMES = 1 << 12

/** Retained values of topics. Every voter keeps them, and subscribers receive their changes as messages. */
export const TOPICS = 1 << 13

/** Members read or discard streams, and report that to their senders (services/streams). */
export const STREAMS = 1 << 14

/** Views carry the members' metadata, and a decision says which members leave gracefully. */
export const PRESENCE = 1 << 16

/**
 * Map entries with a lifetime, `increment` and conditional `delete`. Maps check this feature in the directory's
 * reports, which show who lacks it.
 */
export const MAP_ENTRIES = 1 << 15

/** A view takes the highest `failureTimeoutMs` that its members state. */
export const TIMEOUT_CHANGES = 1 << 17

/** A member answers a joiner whose link to it was broken, and no coordinator admits that joiner before. */
export const LINK_CHECKS = 1 << 18

/** Logged views count their re-forms, which decide merges (reforms.ts). */
export const REFORMS = 1 << 19

/**
 * The changes and snapshots of replicated states that came with 0.4: results, object graphs, recorded initial states,
 * barriers, and new changes of the built-in machines.
 */
export const MACHINES = 1 << 20

/** `confirm: 'majority'` (docs/internals/majority.md). */
export const MAJORITY = 1 << 21

/** With seats, a decision tells its joiners how much of the probation has passed (membership/leases/leadership.ts). */
export const TENURE = 1 << 22

/**
 * Heartbeats have short forms of their positions and echoes (short-beat.ts), and trains may have a short stride
 * (packer.ts).
 */
export const SHORT_PACKETS = 1 << 23

/** In a bare majority of the seats, locks outlast the stall of another server (membership/leases/pledges.ts). */
export const PLEDGES = 1 << 24

/**
 * A member keeps its place in the view when its address changes (membership/move-announcer.ts). Members with the same
 * address may send each other their data by unicast (node/network/data-route.ts).
 */
export const MOVES = 1 << 25

/**
 * Changes take effect once they are durable (services/event-gate.ts). Members say when their log is damaged, and
 * beacons reveal a seat that two servers share.
 */
export const STORAGE = 1 << 26

/**
 * Members announce long steps, snapshots keep the boundaries of their parts, checkpoints carry closed states, results
 * record failures and have a bound in bytes, and digests are computed in a faster way.
 */
export const LARGE_STATES = 1 << 27

/**
 * Above four members, the sequencer collects the reports on safe packets. Above eight, only a sender's limiting
 * receivers answer each of its requests, unless the view is too large to poll (limiting-receivers.ts).
 */
export const FEW_REPORTS = 1 << 28

/** A view records that all its seats belong to witnesses (served.ts). */
export const SERVED = 1 << 29

/** Members restore lost packets from parity (parity.ts). */
export const PARITY_REPAIRS = 1 << 30

/** A view records since when it is a minority of `servers`, which counts in merges (minority.ts). */
export const MINORITIES = 1 << 10

/**
 * Leases can be extended during a ballot (membership/leases/extensions.ts). Dedicated servers hold the states of the
 * adapters, and witnesses expire the entries of maps.
 */
export const CLIENTS = 1 << 11

/**
 * Views say from where their lineage continues (ancestry.ts), and a re-formed or restored log records where it may be
 * stale.
 */
export const ANCESTRY = 2 ** 32

/** A snapshot of the MQTT brokers' state has each message once, however many sessions wait for it. */
export const COMPACT_QUEUES = 2 ** 33

/** A joiner understands that it waits for a large message (view/restarted-messages.ts). */
export const MESSAGE_WAITS = 2 ** 34

/** Survivors give the changes of their unstable tail an epoch of their own (unstable-tails.ts). */
export const TAIL_EPOCHS = 2 ** 35

/** A caller tells a responder when it no longer waits for a request (services/requests). */
export const REQUEST_CANCELS = 2 ** 36

/** Members ask an origin for its last packet number, and ask again for a stable number (protocol/view). */
export const QUERIES = 2 ** 37

/** The coordinator tells a joiner the endpoints of the members that it has yet to reach (protocol/membership). */
export const WAIT_ENDPOINTS = 2 ** 38

/** The fields in which profiles and views carry a set of features. */
interface FeatureWords {
  readonly features?: number | null | undefined
  readonly moreFeatures?: number | null | undefined
}

const secondWord = (features: number): number => Math.floor(features / WORD)
const fromWords = (first: number, second: number): number => (first >>> 0) + (second & SECOND_WORD_MASK) * WORD

export const encodeFeatures = (features: number): { features?: number; moreFeatures?: number } => ({
  features: features >>> 0 || undefined,
  moreFeatures: secondWord(features) || undefined,
})

export const decodeFeatures = (words: FeatureWords | null | undefined): number =>
  fromWords(words?.features ?? 0, words?.moreFeatures ?? 0)

/** The features that are in any of these sets. */
export const unionOf = (...sets: readonly number[]): number =>
  sets.reduce((a, b) => fromWords(a | b, secondWord(a) | secondWord(b)), 0)

/** The features that are in both sets. */
export const commonFeatures = (a: number, b: number): number => fromWords(a & b, secondWord(a) & secondWord(b))

export const hasFeature = ({ features }: { readonly features: number }, feature: number): boolean =>
  commonFeatures(features, feature) === feature

/** The features of this release. */
export const FEATURES = unionOf(
  SHARED_STATE,
  SYNC_ON_DELIVERY,
  FOLLOWERS,
  CONGESTION,
  CHANNEL_SWITCHES,
  PARKING,
  SEATS,
  WEIGHT,
  LOG_UPKEEP,
  OUTCOMES,
  TOPICS,
  STREAMS,
  PRESENCE,
  TIMEOUT_CHANGES,
  LINK_CHECKS,
  REFORMS,
  MACHINES,
  MAJORITY,
  TENURE,
  SHORT_PACKETS,
  PLEDGES,
  SERVED,
  FEW_REPORTS,
  PARITY_REPAIRS,
  MOVES,
  STORAGE,
  LARGE_STATES,
  MINORITIES,
  CLIENTS,
  MAP_ENTRIES,
  ANCESTRY,
  COMPACT_QUEUES,
  MESSAGE_WAITS,
  TAIL_EPOCHS,
  REQUEST_CANCELS,
  QUERIES,
  WAIT_ENDPOINTS,
)
