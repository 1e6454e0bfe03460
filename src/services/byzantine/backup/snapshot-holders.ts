// Rule B45 is defined in docs/internals/byzantine.md.

import { attempt } from '../../../base/errors.js'
import { digestOf, type Roster } from '../../../protocol/byzantine/roster.js'
import type { LedgerCheckpoint, ParsedEntry } from '../../../protocol/byzantine/storage/ledger.js'
import type { SnapshotId, StoredSnapshot } from '../../../protocol/byzantine/storage/snapshot-store.js'
import { channelTag } from '../../../wire/channel-tags.js'
import { readU32 } from '../../../wire/header.js'
import { BYZANTINE_STATES_CHANNEL } from '../replicas.js'
import { STATE_MESSAGE } from '../state-table.js'
import { decodeTable } from '../table-codec.js'

const STATES = channelTag(BYZANTINE_STATES_CHANNEL)
/** Each message follows its length. */
const LENGTH_BYTES = 4

const keyOf = ({ name, version, digest, length }: SnapshotId): string => JSON.stringify([name, version, digest, length])

/** Undefined if it is malformed. */
export function tableIn({ state }: LedgerCheckpoint): ReturnType<typeof decodeTable> | undefined {
  return attempt(() => decodeTable(state.subarray(4, 4 + readU32(state, 0))))
}

/** B45: finds the large snapshots that k + 1 members have attested. Restored members would attest any other one too. */
export class SnapshotHolders {
  /** By epoch and snapshot: the ranks of the members that have attested it. */
  readonly #holders = new Map<string, Set<number>>()
  readonly #certified = new Set<string>()

  /** Returns false if the checkpoint is malformed. */
  begin(checkpoint: LedgerCheckpoint, roster: Roster): boolean {
    const table = tableIn(checkpoint)
    for (const [name, { target, attestations }] of table?.content[0] ?? [])
      for (const { member, digest, length } of attestations)
        this.#add({ name, version: target, digest, length }, member, roster)
    return table !== undefined
  }

  /** @param roster  the roster that has decided the entry */
  take({ decision, blocks, runs }: ParsedEntry, roster: Roster): void {
    for (const [i, block] of blocks.entries()) {
      for (const { spans } of runs[i]?.filter(({ channel }) => channel === STATES) ?? []) {
        for (let at = spans[0]; at < spans.at(-2)!;) {
          const begin = at + LENGTH_BYTES
          at = begin + readU32(block, at)
          const message = STATE_MESSAGE.read(block.subarray(begin, at))
          if (message?.[0] !== 'hold') continue
          const [, name, version, digest, length] = message
          this.#add({ name, version, digest, length }, decision.batch.claims[i].sender, roster)
        }
      }
    }
  }

  /** A member recomputes a snapshot that it lacks from the changes. */
  vouchFor(snapshot: StoredSnapshot): boolean {
    return this.#certified.has(keyOf(snapshot)) && digestOf(snapshot.bytes) === snapshot.digest
  }

  #add(id: SnapshotId, rank: number, { epoch, faultsMax }: Roster): void {
    const key = `${epoch.number} ${keyOf(id)}`
    const holders = (this.#holders.get(key) ?? new Set<number>()).add(rank)
    this.#holders.set(key, holders)
    if (holders.size > faultsMax) this.#certified.add(keyOf(id))
  }
}
