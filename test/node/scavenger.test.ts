import { execFileSync } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import { PILE_BYTES, Scavenger } from '../../src/node/process/scavenger.js'

const MIB = 2 ** 20
const BLOCK_BYTES = 65_536

/**
 * A heap in which the application keeps a share of its copies, and V8 collects after `ownBytes` of them.
 * @param isLate  whether the garbage of that request is freed only by the next collection
 */
function program({ kept = 0, ownBytes = Number.POSITIVE_INFINITY, isLate = (_request: number) => false }) {
  const heap = { young: 0, old: 0, unswept: 0, requests: 0, kept }
  const collect = () => {
    heap.unswept = isLate(heap.requests) ? (1 - heap.kept) * heap.young : 0
    heap.old += heap.kept * heap.young
    heap.young = 0
  }
  const { onAllocate } = new Scavenger({
    youngBytes: () => heap.young / 100,
    externalBytes: () => heap.young + heap.old + heap.unswept,
    scavenge() {
      heap.requests++
      collect()
    },
  })
  /** Returns the collections that were requested meanwhile. */
  const receive = (bytes: number) => {
    const before = heap.requests
    for (let done = 0; done < bytes; done += BLOCK_BYTES) {
      onAllocate(BLOCK_BYTES)
      heap.young += BLOCK_BYTES
      if (heap.young >= ownBytes) collect()
    }
    return heap.requests - before
  }
  return { heap, receive }
}

describe('minor collections', () => {
  test('are requested for each pile of copies', () => {
    expect(program({}).receive(100 * PILE_BYTES)).toBe(100)
    expect(program({ kept: 0.2 }).receive(100 * PILE_BYTES)).toBe(100)
  })

  test('continue if the thread that frees the buffers is late', () => {
    expect(program({ isLate: request => request % 2 === 0 }).receive(100 * PILE_BYTES)).toBe(100)
    expect(program({ isLate: request => request % 10 > 5 }).receive(100 * PILE_BYTES)).toBe(100)
  })

  test('are not requested by a program that has enough of its own', () => {
    expect(program({ ownBytes: 5 * MIB }).receive(100 * PILE_BYTES)).toBe(0)
  })

  test('stop while the program keeps its messages, and resume afterwards', () => {
    const { heap, receive } = program({ kept: 1, ownBytes: 64 * MIB })
    expect(receive(8_192 * MIB)).toBeLessThan(20)
    heap.kept = 0
    receive(4_200 * MIB)
    expect(receive(100 * PILE_BYTES)).toBe(100)
  })
})

describe("V8's function", { tags: 'slow' }, () => {
  const run = (...flags: string[]) => {
    const script = `
      import { runInNewContext } from 'node:vm'
      import { borrowCollector } from '${new URL('../../build/src/node/process/scavenger.js', import.meta.url)}'
      const collect = borrowCollector()
      const young = () => process.getBuiltinModule('v8').getHeapSpaceStatistics().find(s => s.space_name === 'new_space')
      const before = young().space_used_size
      collect?.({ type: 'minor' })
      console.log([young().space_used_size < before, typeof globalThis.gc, runInNewContext('typeof gc')].join())`
    return execFileSync(process.execPath, [...flags, '--input-type=module', '-e', script], { encoding: 'utf8' }).trim()
  }

  test.each([
    [[], 'true,undefined,undefined'],
    [['--expose-gc'], 'true,function,function'],
    [['--freeze-flags-after-init'], 'false,undefined,undefined'],
  ])('is borrowed with the flags %j, which end as they were', (flags, result) => {
    expect(run(...flags)).toBe(result)
  })
})
