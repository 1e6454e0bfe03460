import type { tutti } from '../../../wire/generated/control.js'

/** By rank of a sender that a ballot excludes: the member that resends its packets in its place. */
export type StandIns = ReadonlyMap<number, number>

/**
 * Chooses a stand-in for each excluded sender whose packets some staying member lacks. The proposer is preferred,
 * because it cannot miss its appointment. The others follow by seniority.
 * @param digests  by rank: the packets that a member holds, as it has promised
 */
export function chooseStandIns(
  cut: readonly number[],
  digests: ReadonlyMap<number, readonly number[]>,
  staying: readonly number[],
  proposer: number,
): StandIns {
  const stays = new Set(staying)
  const standIns = new Map<number, number>()
  for (const [origin, last] of cut.entries()) {
    const holds = (rank: number) => digests.get(rank)![origin] === last
    if (!stays.has(origin) && !staying.every(holds))
      standIns.set(origin, holds(proposer) ? proposer : staying.find(holds)!)
  }
  return standIns
}

export const encodeStandIns = (standIns: StandIns): tutti.StandIn.$Properties[] =>
  Array.from(standIns, ([origin, holder]) => ({ origin, holder }))

/** Returns undefined if a rank lies outside a view of `size` members. */
export function decodeStandIns(list: readonly tutti.StandIn.$Properties[], size: number): StandIns | undefined {
  const pairs = list.map(({ origin, holder }) => [origin ?? 0, holder ?? 0] as const)
  return pairs.every(([origin, holder]) => origin < size && holder < size) ? new Map(pairs) : undefined
}
