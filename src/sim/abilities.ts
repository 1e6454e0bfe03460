import type { Release } from './release.js'

/**
 * The abilities that workloads ask about, each with its name in `Release.lacks`. One that the API does not show has
 * the name of something that came with it.
 */
export const NAMES = {
  /** The bounds on the time and the bytes of a call in a stable group. */
  boundedDelays: 'group.onRequestLimit',
  /** `ttl`, `ephemeral`, `increment`, `delete` with `if`, `sync` and `watch` of a map. */
  entries: 'map.increment',
  ifAvailable: 'shards',
  /** What came with 0.4, such as `queue` and `missed` of a bus, and sends while work winds down. */
  machines: 'group.watchTask',
  /** Safe sends wait in a minority, and a sole survivor's first view has no entries of the dead. */
  minorities: 'group.mayConfirm',
  /** Every member shows a newcomer that its group runs, and broken links are named however many they are. */
  newcomers: 'version',
  /** Protocols pass unread messages. */
  parking: 'group.readAheadDuring',
  /** Metadata, and the reasons of departures. */
  presence: 'meta',
  /** Changes of a Byzantine group's members, and the options `firstStart` and `twin`. */
  reconfigure: 'group.reconfigure',
  /** Seats, and the rules by which a group regains a lost quorum without an operator. */
  recovery: 'servers',
  /** The signal of a handler, `openRequestsMax`, and the rules for overload and broken workers. */
  requestLoad: 'group.onRequestLimit',
  /** Requests by topic. */
  requests: 'bus.request',
  /** `reply`, changes with an id, and snapshots with shared references. */
  results: 'group.verifyStates',
  /** The option of `bus.respond`, and the check of the counters of requests. */
  runningMax: 'group.backlogs',
  shards: 'shards',
  /** Changes wait for the disks, and damaged logs heal. */
  storage: 'group.durability',
  streams: 'group.createWriteStream',
  /** Retained values, patterns and subscriptions. */
  topics: 'bus.clear',
} as const

export type Ability = keyof typeof NAMES

/** Whether there is an older build, and it lacks that ability. */
export const lacks = (release: Release | undefined, ability: Ability): boolean =>
  release?.lacks?.has(NAMES[ability]) === true
