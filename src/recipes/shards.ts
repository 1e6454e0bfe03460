import { type Group, TuttiError } from 'tutti'
import { abortable, checkSignal } from '../base/async.js'
import { optionError } from '../base/errors.js'
import { rejectUnknownOptions } from '../base/unknown-options.js'
import type { ShardList } from '../services/machines/shards.js'
import { checkFlag, checkFunction } from './arguments.js'
import type { Lease } from './lock/locks.js'
import { type PartitionOptions, warnOfBothSides } from './primary-side.js'
import { shardTableOf } from './shards/table.js'
import { ShardWorker } from './shards/worker.js'

export type { Lease }

export interface ShardsOptions extends PartitionOptions {
  /** Hands this member's shards over to the others, and ends the call. */
  signal?: AbortSignal | undefined
}

const OPTIONS = new Set(['signal', 'primaryOnly'])
/**
 * All shards of a member can start or stop in one turn of the event loop, which must stay well below the failure
 * timeout.
 */
const SHARDS_MAX = 1_024
const NAME_LENGTH_MAX = 255

/**
 * Spreads shards evenly over the members that call this with the same name, and calls `work` for each shard that this
 * member gets.
 *
 * `work` has to stop when the signal of its lease aborts. The next owner starts when `work` has settled, or when this
 * member is out of the group.
 * - If `work` returns earlier, this member keeps the shard. So `work` can start a timer or a consumer, and return.
 * - If `work` throws, this member gives up all its shards, and the promise rejects with the error.
 * - After a partition or an exclusion, this member gets a share again.
 *
 * Resolves when `signal` has aborted or this member leaves, and all its work has settled.
 *
 * @param list  a number n for the shards 0 to n - 1, or their names. It must be the same at all members
 */
export function shards(
  group: Group | Promise<Group>,
  name: string,
  list: number,
  work: (shard: number, lease: Lease) => unknown,
  options?: ShardsOptions,
): Promise<void>
export function shards<Shard extends string>(
  group: Group | Promise<Group>,
  name: string,
  list: readonly Shard[],
  work: (shard: Shard, lease: Lease) => unknown,
  options?: ShardsOptions,
): Promise<void>
export async function shards(
  joining: Group | Promise<Group>,
  name: string,
  list: ShardList,
  work: (shard: never, lease: Lease) => unknown,
  options: ShardsOptions = {},
): Promise<void> {
  rejectUnknownOptions('shards', options, OPTIONS)
  const { signal, primaryOnly } = options
  if (!isName(name)) throw wrong(`the name must be a string of 1 to ${NAME_LENGTH_MAX} characters`)
  const checked = checkList(list)
  checkFunction(work, 'shards')
  checkSignal(signal)
  checkFlag('primaryOnly', primaryOnly)
  let group: Group | undefined
  const isOver = () => signal?.aborted || group?.signal.aborted || group?.internals.lifecycle.isLeaving
  const table = await abortable(joining, signal)
    .then(joined => {
      group = joined
      if (!group.internals.hasLocks)
        throw new TuttiError(
          'ERR_TUTTI_UNSUPPORTED',
          'a Byzantine group does not support shards, which would trust a single member: assign the work with `replicate`',
        )
      return abortable(shardTableOf(group), signal)
    })
    .catch(error => {
      if (!isOver()) throw error
    })
  if (group === undefined || table === undefined || isOver()) return
  warnOfBothSides(group, 'shards', primaryOnly)
  const call = {
    name,
    shards: checked,
    primaryOnly: primaryOnly ?? false,
    work: (shard: number | string, lease: Lease) => work(shard as never, lease),
  }
  return new ShardWorker(group, call).run(table, signal)
}

function checkList(list: unknown): ShardList {
  const count = Array.isArray(list) ? list.length : list
  if (typeof count !== 'number') throw wrong(`pass a number or an array of names, but the type is ${typeof list}`)
  if (!Number.isInteger(count) || count < 1 || count > SHARDS_MAX)
    throw wrong(`there must be 1 to ${SHARDS_MAX} shards, not ${count}`)
  if (!Array.isArray(list)) return count
  const invalid = list.findIndex(shard => !isName(shard))
  if (invalid >= 0) throw wrong(`shard ${invalid} of the list must be a string of 1 to ${NAME_LENGTH_MAX} characters`)
  const names: string[] = list.toSorted()
  const repeated = names.find((shard, i) => shard === names[i - 1])
  if (repeated !== undefined) throw wrong(`the list has ${JSON.stringify(repeated)} twice`)
  return names
}

const isName = (name: unknown): boolean => typeof name === 'string' && name !== '' && name.length <= NAME_LENGTH_MAX

const wrong = (problem: string): TuttiError => optionError(`shards: ${problem}`)
