import { BulkStreams } from '../congestion/bulk-streams.js'
import { HostDelay } from '../congestion/host-delay.js'
import { RateLimit } from '../congestion/rate-limit.js'
import type { EngineConfig } from '../contract/config.js'
import type { Counters } from '../contract/counters.js'
import type { Outbox } from '../contract/outbox.js'
import { SlabPool } from '../slab.js'
import { hash32 } from '../wire/checksum.js'
import { Assembly } from '../wire/fragments.js'
import { trainSlabs } from '../wire/packer.js'
import { BusyWatch } from './busy-watch.js'
import type { ParkedBytes } from './parked-bytes.js'

/** Size and number of the slabs in which messages are assembled that arrive in several packets. */
const ASSEMBLY_BYTES = 262_144
const ASSEMBLY_SLABS_MAX = 64

/** The parts that all streams of one member share, in every view. */
export interface Environment {
  readonly groupTag: number
  readonly windowBytesMax: number
  /** Null: the member has no `bytesPerSecondMax`. */
  readonly rateLimit: RateLimit | null
  readonly bulkStreams: BulkStreams
  readonly hostDelay: HostDelay
  /** A multicast leaves once for each other member. */
  readonly hasPeers: boolean
  readonly counters: Counters
  readonly outbox: Outbox
  readonly parked: ParkedBytes
  readonly reading: BusyWatch
  /** Slabs for packets that are sent. */
  readonly pool: SlabPool
  readonly assembly: Assembly
  readonly random: () => number
}

export function environmentOf(
  config: EngineConfig,
  counters: Counters,
  outbox: Outbox,
  parked: ParkedBytes,
): Environment {
  const { group, windowBytesMax, bytesPerSecondMax, hasPeers = false, random } = config
  const assembled = new SlabPool(ASSEMBLY_BYTES, ASSEMBLY_SLABS_MAX, bytes => new Uint8Array(bytes))
  return {
    groupTag: hash32(new TextEncoder().encode(group)),
    windowBytesMax,
    rateLimit: bytesPerSecondMax === undefined ? null : new RateLimit(bytesPerSecondMax, config.overheadBytes),
    bulkStreams: new BulkStreams(),
    hostDelay: new HostDelay(config.waitedMs),
    hasPeers,
    counters,
    outbox,
    parked,
    reading: new BusyWatch(),
    pool: trainSlabs(),
    assembly: new Assembly(assembled),
    random,
  }
}
