/** The part of a `Keyv` that the adapter uses. */
export interface KeyvStore {
  readonly ttl: number | undefined
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean>
  getManyRaw(keys: string[]): Promise<readonly unknown[]>
  has(key: string): Promise<boolean>
  delete(key: string): Promise<boolean>
  clear(): Promise<unknown>
}

/** The part of a `CacheTags` that the adapter uses. */
export interface Tags {
  readonly enabled: boolean
  setKeyTags(key: string, tags: string[], options?: { ttl?: number }): Promise<void>
  removeKeys(keys: string[]): Promise<void>
  invalidateTag(tag: string): Promise<string[]>
  invalidateTags(tags: string[]): Promise<string[]>
}

/** The part of a `Cacheable` that the adapter uses. */
export interface CacheableCache {
  readonly primary: KeyvStore
  readonly secondary: object | undefined
  readonly tags: Tags
  getNameSpace(): string | undefined
  onHook(event: string, handler: (item: never) => unknown): unknown
  getRaw(key: string): Promise<unknown>
  getManyRaw(keys: string[]): Promise<unknown>
  delete(key: string): Promise<boolean>
  deleteMany(keys: string[]): Promise<boolean>
  clear(): Promise<void>
  disconnect(): Promise<void>
}

/** An entry of a cache. Without `ttl`, it never expires. It has no `tags` if its writer does not share any. */
export interface CacheEntry {
  readonly key: string
  readonly value: unknown
  readonly ttl?: number | undefined
  readonly tags?: string[] | undefined
}

/** What `getManyRaw` returns for a key that the store has. */
export interface RawEntry {
  readonly expires?: number | null
}
