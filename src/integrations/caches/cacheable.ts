import { optionError } from '../../base/errors.js'
import type { AdaptedBus } from '../../recipes/bus/adapted-bus.js'
import type { CacheableCache, CacheEntry, RawEntry } from './cacheable/cache.js'
import { CacheChanges } from './cacheable/changes.js'
import { after, afterAssignment, afterSync } from './cacheable/interception.js'
import { hasOwnTags, LocalStore } from './cacheable/local-store.js'

const USAGE =
  'bus.cacheable takes the cache, and returns it. Write `const cache = bus.cacheable(new Cacheable({ ttl }))`, ' +
  'without the option `sync`'

const SHARED = new WeakSet<CacheableCache>()

/**
 * @internal Shares each change of the cache with the other caches of its namespace. cacheable's own `sync` does not
 * publish `clear` or tags, and gives its transport no way to empty the cache after an outage.
 */
export function shareCache(bus: AdaptedBus, cache: CacheableCache): void {
  if (typeof cache?.onHook !== 'function' || typeof cache.getNameSpace !== 'function') throw optionError(USAGE)
  if (cache.tags === undefined) throw optionError('bus.cacheable needs version 3 of cacheable, or a later one')
  if (SHARED.has(cache)) throw optionError('this cache is already shared. Pass a new Cacheable to bus.cacheable')
  const changes = new CacheChanges(bus, new LocalStore(bus, cache))
  changes.open(cache.getNameSpace())
  SHARED.add(cache)
  afterAssignment(cache, 'namespace', () => changes.open(cache.getNameSpace()))
  after(cache, 'disconnect', async () => changes.close())
  shareWrites(cache, changes)
  shareTags(cache, changes)
  // With a new store, the cache gets a new object `tags`.
  for (const name of ['primary', 'secondary']) afterAssignment(cache, name, () => shareTags(cache, changes))
  for (const name of ['setPrimary', 'setSecondary']) afterSync(cache, name, () => shareTags(cache, changes))
}

/** A batch is published one key at a time, so that its size cannot overflow the queue of the bus. */
function shareWrites(cache: CacheableCache, changes: CacheChanges): void {
  const share = ({ key, value, tags }: CacheEntry, ttl: number | undefined): Promise<void> =>
    ttl !== undefined && ttl <= 0
      ? changes.delete(key)
      : changes.set({ key, value, ttl, ...(cache.tags.enabled && { tags: tags ?? [] }) })
  cache.onHook('AFTER_SET', (entry: CacheEntry) => share(entry, entry.ttl))
  cache.onHook('AFTER_SET_MANY', async (entries: readonly CacheEntry[]) => {
    // Unlike the hook for one key, this one does not tell which ttl cacheable has chosen.
    const stored = (await cache.primary.getManyRaw(entries.map(({ key }) => key))) as (RawEntry | undefined)[]
    for (const [i, entry] of entries.entries()) {
      const expires = stored[i] === undefined ? 0 : stored[i].expires
      await share(entry, typeof expires === 'number' ? expires - Date.now() : undefined)
    }
  })
  after(cache, 'delete', key => changes.delete(key))
  after(cache, 'deleteMany', async keys => {
    for (const key of keys) await changes.delete(key)
  })
  after(cache, 'clear', () => changes.clear())
}

function shareTags(cache: CacheableCache, changes: CacheChanges): void {
  const { tags } = cache
  const invalidate = async (invalid: readonly string[]): Promise<void> => {
    if (hasOwnTags(cache) && invalid.length > 0) await changes.invalidate(invalid)
  }
  after(tags, 'invalidateTag', tag => invalidate([tag]))
  after(tags, 'invalidateTags', invalidate)
  if (cache.secondary === undefined) return
  // A read that finds an invalid entry deletes it, and removes its tags from the secondary store. The copies in the
  // other caches would then look valid. A set without tags removes them too, but leaves an entry here.
  after(tags, 'removeKeys', async keys => {
    for (const key of keys) if (tags.enabled && !(await cache.primary.has(key))) await changes.delete(key)
  })
}
