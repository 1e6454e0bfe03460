import { type Group, TuttiError } from 'tutti'
import { optionError } from '../../base/errors.js'
import { asMs, withTimeAdvice } from '../../base/input/quantities.js'
import { show } from '../../base/input/text.js'
import type { Lifetime } from '../../services/machines/map.js'
import { checkFlag } from '../arguments.js'

export interface MapOptions {
  /** Ends the wait with ERR_TUTTI_ABORTED. A change that is already on its way may still be applied. */
  readonly signal?: AbortSignal | undefined
}

export interface WriteOptions extends MapOptions {
  /** The entry expires after this many milliseconds, and never sooner. */
  readonly ttl?: number | undefined
  /** If true, the entry is removed when this member leaves the group or is excluded. */
  readonly ephemeral?: boolean | undefined
}

export interface DeleteOptions<V> extends MapOptions {
  /**
   * Deletes the entry only if this returns true for its value. The function gets a copy, and may be called several
   * times.
   */
  readonly if: (value: V) => boolean | PromiseLike<boolean>
}

export interface WatchOptions {
  /** Reports only the keys that begin with this prefix. */
  readonly prefix?: string | undefined
  /** If true, the iteration begins with a `set` event for each existing entry. */
  readonly initial?: boolean | undefined
  /** Ends the iteration with ERR_TUTTI_ABORTED. */
  readonly signal?: AbortSignal | undefined
}

export const MAP_OPTIONS = new Set(['signal'])
export const WRITE_OPTIONS = new Set(['ttl', 'ephemeral', 'signal'])
export const DELETE_OPTIONS = new Set(['if', 'signal'])
export const WATCH_OPTIONS = new Set(['prefix', 'initial', 'signal'])

/**
 * The fields that these options add to a write, or undefined if they add none.
 * @param isUpdate  the write keeps what the options do not replace
 */
export function lifetimeOf(group: Group, options: WriteOptions, isUpdate = false): Lifetime | undefined {
  const { ephemeral } = options
  const ttl = asMs(options.ttl)
  if (ttl !== undefined && !(typeof ttl === 'number' && ttl > 0 && ttl <= Number.MAX_SAFE_INTEGER))
    throw optionError(withTimeAdvice(`ttl must be a number of milliseconds above 0, not ${show(options.ttl)}`, ttl))
  checkFlag('ephemeral', ephemeral)
  const setsOwner = ephemeral === true || (ephemeral === false && isUpdate && group.internals.hasLocks)
  if (ttl === undefined && !setsOwner) return undefined
  if (!group.internals.hasLocks) {
    const why =
      ttl === undefined
        ? 'ephemeral, because its members never leave'
        : "ttl, which would trust a single member's clock"
    throw new TuttiError(
      'ERR_TUTTI_UNSUPPORTED',
      `a Byzantine group does not support ${why}: \`delete\` such entries yourself`,
    )
  }
  return {
    ...(ttl !== undefined && { ttl: [ttl, Math.ceil(group.internals.clock.timeOfDay() + ttl)] }),
    ...(setsOwner && { ephemeral }),
  }
}
