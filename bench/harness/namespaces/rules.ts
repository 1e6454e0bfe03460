/* The rules of nftables by which a switch drops packets. */

/** Loss on the way to each host. */
export interface LossRule {
  /** The share of all packets that is lost, from 0 to 1. */
  readonly share: number
  /**
   * How many packets are lost in a row. With the default of 1, loss is random. Longer bursts come at regular intervals.
   */
  readonly burstPackets?: number
  /** Further random loss of multicast packets. Default 0. */
  readonly multicastShare?: number
}

/** A token bucket that drops the excess on the way to one host. */
export interface PolicerRule {
  readonly bitsPerSecond: number
  readonly burstBytes: number
}

export interface Dropped {
  readonly packets: number
  readonly bytes: number
}

const TABLE = 'bridge tutti'
const DRAWS = 1_000_000
const FRAME_BYTES = 1514

export const LIST_LOSS = `nft --json list chain ${TABLE} loss`
export const UNBLOCK_RULE = [...chain('blocks', 1), `flush chain ${TABLE} blocks`].join('\n')

export function blockRules(ports: readonly (readonly [from: string, to: string])[]): string[] {
  const rules = ports.map(([from, to]) => `add rule ${TABLE} blocks iifname ${from} oifname ${to} drop`)
  return [...chain('blocks', 1), ...rules]
}

export function lossRules(
  ports: readonly string[],
  { share, burstPackets = 1, multicastShare = 0 }: LossRule,
): string[] {
  const rules = ports.flatMap((port, i) => {
    const matches = [
      // A share of 0 has its rule too, so that the switch does the same work at every rate of loss.
      burstPackets === 1 || share === 0 ? atRandom(share) : inBursts(share, burstPackets, (i + 1) / ports.length),
      ...(multicastShare > 0 ? [`ip daddr 224.0.0.0/4 ${atRandom(multicastShare)}`] : []),
    ]
    return matches.map(match => `add rule ${TABLE} loss oifname ${port} ${match} counter drop`)
  })
  return [...chain('loss', 0), ...rules]
}

/**
 * A limit in bytes would admit a whole second's traffic at once. So this one counts packets: those above half a frame
 * as full ones, and the others not at all.
 */
export function policerRules(port: string, { bitsPerSecond, burstBytes }: PolicerRule): string[] {
  const packetsOf = (bytes: number): number => Math.max(1, Math.round(bytes / FRAME_BYTES))
  const limit = `limit rate over ${packetsOf(bitsPerSecond / 8)}/second burst ${packetsOf(burstBytes)} packets`
  return [
    ...chain('policers', 2),
    `add rule ${TABLE} policers oifname ${port} meta length > ${FRAME_BYTES / 2} ${limit} drop`,
  ]
}

/** @param listing  the output of `LIST_LOSS` */
export function droppedOf(listing: string): Dropped {
  const entries: { rule?: { expr: { counter?: Dropped }[] } }[] = JSON.parse(listing).nftables
  const counters = entries.flatMap(({ rule }) => rule?.expr ?? []).flatMap(({ counter }) => counter ?? [])
  const sumOf = (key: keyof Dropped): number => counters.reduce((sum, counter) => sum + counter[key], 0)
  return { packets: sumOf('packets'), bytes: sumOf('bytes') }
}

/** Adds the chain, unless it exists. */
function chain(name: string, priority: number): string[] {
  return [`add table ${TABLE}`, `add chain ${TABLE} ${name} { type filter hook forward priority ${priority}; }`]
}

function atRandom(share: number): string {
  return `numgen random mod ${DRAWS} < ${Math.round(share * DRAWS)}`
}

/**
 * @param phase  above 0, and at most 1. Ports with the same phase would all lose the same multicasts, and with 0 the
 *   first burst would take every attempt of ARP
 */
function inBursts(share: number, burstPackets: number, phase: number): string {
  const period = Math.round(burstPackets / share)
  const first = Math.floor(phase * (period - burstPackets))
  return `numgen inc mod ${period} ${first}-${first + burstPackets - 1}`
}
