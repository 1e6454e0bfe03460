import type { Endpoint, RelayStats, Sending, Stats } from '../../base/types.js'

/** The counters of the engine. Only the ports know `path` and `sealed`. */
export type Counters = Omit<
  Stats,
  | keyof RelayStats
  | 'path'
  | 'readPath'
  | 'sealed'
  | 'slowReaders'
  | 'subscriptions'
  | 'history'
  | 'lagMs'
  | 'unread'
  | 'slowSequencer'
  | 'diskFault'
  | 'awaitedDisks'
  | 'health'
  | 'requests'
  | keyof Sending
>

export function newCounters(): Counters {
  return {
    datagramsIn: 0,
    datagramsOut: 0,
    packetsIn: 0,
    packetsOut: 0,
    bytesOut: 0,
    messagesIn: 0,
    messagesOut: 0,
    nacksSent: 0,
    nacksSuppressed: 0,
    repairsSent: 0,
    duplicates: 0,
    dropped: {},
    droppedPackets: 0,
    droppedFrom: {},
    views: 0,
    repairsForOthers: 0,
    tailsRecovered: 0,
    fills: 0,
    ballotsOutbid: 0,
    valuesReproposed: 0,
    exclusions: 0,
    merges: 0,
    blocks: 0,
    windowClosings: 0,
    sequenceWraps: 0,
    causalWaits: 0,
    orderRuns: 0,
    orderedAtClose: 0,
    causalDropped: 0,
    safeDelivered: 0,
    safeAtClose: 0,
    fragmentsRepaired: 0,
  }
}

export function countDrop(counters: Counters, cause: string, packets = 1): void {
  counters.dropped[cause] = (counters.dropped[cause] ?? 0) + packets
  counters.droppedPackets += packets
}

const SOURCES_MAX = 64

/** That many packets from `from` have been dropped. */
export function noteSource({ droppedFrom }: Counters, { address, port }: Endpoint, packets: number): void {
  const source = `${address} ${port}`
  const isKnown = source in droppedFrom
  if (!isKnown && Object.keys(droppedFrom).length === SOURCES_MAX) delete droppedFrom[leastOf(droppedFrom)]
  droppedFrom[source] = (droppedFrom[source] ?? 0) + packets
}

const leastOf = (counts: Record<string, number>): string =>
  Object.keys(counts).reduce((least, source) => (counts[source] < counts[least] ? source : least))
