import { execFileSync } from 'node:child_process'
import { SlabPool } from 'tutti'
import { type BenchOutput, HEADLINE_API, lossSeries, throughputGroups } from 'tutti/bench'
import { describe, expect, test } from 'vitest'
import { ROOT } from './release.js'

test('a kept slab never returns to its pool', () => {
  const pool = new SlabPool(8, 2, bytes => new Uint8Array(bytes))
  const [reused, kept] = [pool.take(), pool.take()]
  kept.keep()
  reused.release()
  kept.release()
  expect(pool.take()).toBe(reused)
  expect(pool.take()).not.toBe(kept)
})

describe('tutti bench --api', { tags: 'slow' }, () => {
  function bench(args: string): BenchOutput {
    const line = `dist/src/cli/main.js bench ${args} --json --members 2 --sizes 100 --seconds 0.3 --repetitions 1`
    return JSON.parse(execFileSync(process.execPath, line.split(' '), { cwd: ROOT, encoding: 'utf8', stdio: 'pipe' }))
  }

  test('batch measures both listeners in w1', () => {
    const { results } = bench(`w1 --api ${HEADLINE_API}`)
    expect(results.map(({ api }) => api)).toEqual(['batch', 'message', 'batch', 'message'])
    expect(results.map(({ ofFifo }) => ofFifo)).toEqual([1, 1, 1, 1])
    expect(throughputGroups(results)).toMatchObject([{ kinds: [{ name: 'fifo' }, { name: 'fifo, message listener' }] }])
  })

  test('message applies to w2 and w3', { tags: 'soak' }, () => {
    const { results, latency } = bench('w2 w3 --api message --samples 5')
    expect(results.map(({ api }) => api)).toEqual(Array(4).fill('message'))
    expect(latency!.points[0].p50Ms).toBeGreaterThan(0)
  })

  test('message applies to w5', { tags: 'soak' }, ({ skip }) => {
    const loss = bench('w5 --api message --loss 0').loss!
    if ('skipped' in loss) return skip(loss.skipped)
    expect(loss.points.map(({ api }) => api)).toEqual(['message', 'message'])
    expect(lossSeries(loss).map(({ name }) => name)).toEqual(['fifo', 'total'])
  })
})
