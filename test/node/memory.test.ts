import { expect, test } from 'vitest'
import { NodeMemory } from '../../src/node/process/node-memory.js'

test('`collect` brings on a major collection each time', async () => {
  const memory = new NodeMemory()
  for (let i = 0; i < 2; i++) {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const stop = memory.watch(isMajor => isMajor && resolve(isMajor))
    await memory.collect()
    expect(await promise.finally(stop)).toBe(true)
  }
})
