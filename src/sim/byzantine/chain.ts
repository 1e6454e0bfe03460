import { digestOf } from '../../protocol/byzantine/roster.js'
import type { ReplicaOptions } from '../../services/machines/contract.js'

/** The state of a liar. */
export const PLANTED = 'planted'
/** Members fetch a snapshot of this size, and publish a smaller one in the total order. */
export const LARGE_SNAPSHOT_BYTES = 50_000
/** A change of this size makes a snapshot due, whatever the size of the last one. */
export const COMPACTED_BYTES = 2.2 * LARGE_SNAPSHOT_BYTES
/** This many empty parts make a snapshot take several turns of the event loop. */
const PAUSES = 40

export const extend = (chain: string, link: string): string => digestOf(chain + link).slice(0, 16)

const lineOf = (chain: string, bytes: number): string => `${chain} `.padEnd(bytes, `${chain} `)

/**
 * A state machine whose state is its version and a hash chain over its changes. Every byte of a snapshot matters: a
 * wrong one restores a different chain.
 */
export function chainMachine(snapshotBytes: number, isLiar: boolean): ReplicaOptions<string, string> {
  return {
    initial: () => '',
    apply: (chain, link, { version }) => (isLiar ? PLANTED : `${version}:${extend(chain, link)}`),
    snapshot: chain =>
      [
        ...new Array(snapshotBytes && PAUSES).fill(new Uint8Array()),
        Buffer.from(lineOf(chain, snapshotBytes)),
      ].values(),
    restore(parts) {
      const line = Buffer.concat(parts).toString()
      const chain = line.slice(0, line.indexOf(' '))
      return line === lineOf(chain, snapshotBytes) ? chain : 'corrupt'
    },
  }
}
