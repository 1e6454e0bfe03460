import { expect, test } from 'vitest'
import { oldGenerationBytesMax } from '../../src/node/process/heap-limit.js'

const MIB = 2 ** 20

test.each([
  ['--max-old-space-size=80', 176, undefined, 80],
  ['--max-old-space-size=100 --max_old_space_size=256', 304, undefined, 256],
  ['--max-old-space-size-percentage=25 --max-old-space-size=80', 2_096, undefined, 2_000],
  ['--max-semi-space-size=128', 4_480, undefined, 4_096],
  ['', 148, 100, 100],
  ['', 4_288, undefined, 4_096],
  // The program has changed NODE_OPTIONS for its children.
  ['--max-old-space-size=9000', 500, undefined, 450],
])('the old generation with the flags "%s" and a heap of %i MiB', (flags, heapMiB, workerMiB, expected) => {
  expect(oldGenerationBytesMax({ flags, heapBytes: heapMiB * MIB, hostBytes: 8_000 * MIB, workerMiB })).toBe(
    expected * MIB,
  )
})
