import { ReplicatedMap } from 'tutti/map'
import { afterEach, expect, test, vi } from 'vitest'
import { MessageMemory } from '../../src/base/copies.js'
import { adoptBytes, loadBytes } from '../../src/services/machines/stored-bytes.js'
import { LOGS, servers } from './replica/shop.js'

afterEach(() => vi.restoreAllMocks())

const LENGTH = 100_000

test.each([
  ['without logs', {}],
  ['with logs', LOGS],
])('a map keeps a large value in the memory of its message, %s', async (_, options) => {
  const { sim, join } = servers({ servers: 1, ...options })
  const map = await sim.until(ReplicatedMap.open(await join('a'), 'pages'))
  const allocate = vi.spyOn(Buffer, 'allocUnsafeSlow')
  const page = 'x'.repeat(LENGTH)
  await sim.until(map.set('home', page))
  // A copy would have the size of the value and its header.
  expect(allocate).not.toHaveBeenCalledWith(LENGTH + 5)
  expect(map.get('home')).toBe(page)
})

test.each([
  ['fills the block of a message', () => new MessageMemory(LENGTH + 20).bytes, true],
  ['would pin a larger block', () => new MessageMemory(2 * LENGTH).bytes, false],
  ['lies in memory that may be reused', () => Buffer.allocUnsafeSlow(LENGTH + 20), false],
])('a value that %s', (_, blockOf, isShared) => {
  const source = blockOf().fill(0).subarray(5)
  const loaded = loadBytes(adoptBytes(source.fill(7, 10, 10 + LENGTH), 10, 10 + LENGTH, 0))
  expect(loaded.equals(Buffer.alloc(LENGTH, 7))).toBe(true)
  expect(loaded.buffer === source.buffer).toBe(isShared)
})
