import { expect, test, vi } from 'vitest'
import { ChapterCache } from '../../../src/cli/demo/web/chapter-cache.js'
import type { RunRequest } from '../../../src/cli/demo/web/runs.js'

const CHAPTER_BYTES = 10

function cacheOf(bytesMax?: number) {
  const compute = vi.fn(async ({ name, seed }: RunRequest) => Buffer.from(`${name} ${seed}`.padEnd(CHAPTER_BYTES)))
  const cache = new ChapterCache(compute, bytesMax)
  const get = async (name: string, seed: unknown) => `${await cache.get({ name, seed })}`.trim()
  return { compute, get, computedSeeds: () => compute.mock.calls.map(([{ seed }]) => seed) }
}

test('pages that ask at the same time or later share one computation', async () => {
  const { compute, get } = cacheOf()
  expect(await Promise.all(Array.from({ length: 30 }, () => get('nacks', 1)))).toEqual(Array(30).fill('nacks 1'))
  expect(await get('nacks', 1)).toBe('nacks 1')
  expect(compute).toHaveBeenCalledTimes(1)
})

test('each name and each seed has its own result', async () => {
  const { get } = cacheOf()
  const results = [await get('nacks', 1), await get('nacks', 2), await get('flush', 1)]
  expect(results).toEqual(['nacks 1', 'nacks 2', 'flush 1'])
})

test('a failure reaches all pages that wait, and the next request tries again', async () => {
  const { compute, get } = cacheOf()
  const reason = new Error('the run has failed')
  compute.mockRejectedValueOnce(reason)
  const results = await Promise.allSettled([get('nacks', 1), get('nacks', 1)])
  expect(results).toEqual(Array(2).fill({ status: 'rejected', reason }))
  expect(await get('nacks', 1)).toBe('nacks 1')
  expect(compute).toHaveBeenCalledTimes(2)
})

test('beyond its bytes, the cache drops the chapter that was not requested for longest', async () => {
  const { get, computedSeeds } = cacheOf(2.5 * CHAPTER_BYTES)
  for (const seed of [1, 2, 1, 3, 1, 2]) await get('nacks', seed)
  expect(computedSeeds()).toEqual([1, 2, 3, 2])
})

test('a page gets its chapter, even if others fill the cache during the computation', async () => {
  const { compute, get } = cacheOf(2 * CHAPTER_BYTES)
  let finish = (_json: Buffer<ArrayBuffer>): void => {}
  compute.mockReturnValueOnce(new Promise(resolve => (finish = resolve)))
  const slow = get('nacks', 1)
  for (const seed of [2, 3, 4]) await get('nacks', seed)
  finish(Buffer.from('slow'))
  expect(await slow).toBe('slow')
})
