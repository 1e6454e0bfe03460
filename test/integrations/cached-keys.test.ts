import { expect, test } from 'vitest'
import { CachedKeys, KEY_BYTES_MAX } from '../../src/integrations/caches/cached-keys.js'

test('the keys of a cache are forgotten once they have expired or were deleted', () => {
  const keys = new CachedKeys()
  keys.add('lasting', undefined, 0)
  keys.add('renewed', 10, 0)
  keys.add('renewed', 1e6, 0)
  keys.add('deleted', undefined, 0)
  keys.delete('deleted')
  for (let nowMs = 0; nowMs < 5_000; nowMs++) keys.add(`key ${nowMs}`, 10, nowMs)
  const kept = [...keys.takeAll()]
  expect(kept.slice(0, 2)).toEqual(['lasting', 'renewed'])
  expect(kept).not.toContain('deleted')
  expect(kept.length).toBeLessThan(1_000)
  expect([...keys.takeAll()]).toEqual([])
})

test('beyond their limit, the oldest keys are handed back for eviction', () => {
  const keys = new CachedKeys()
  const all = [...'abcdefghi'].map(letter => letter.repeat(KEY_BYTES_MAX / 8 - 1_000))
  const forgotten = all.flatMap(key => keys.add(key, undefined, 0))
  const initials = [forgotten, [...keys.takeAll()]].map(list => list.map(key => key[0]).join(''))
  expect(initials).toEqual(['ab', 'cdefghi'])
})
