import type { ClientBase } from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Connections } from '../../src/integrations/postgresql/connections.js'

test('a statement on a dead connection ends after 10 s, without help from pg', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const dead = { query: () => new Promise(() => {}) } as unknown as ClientBase
  const outcome = new Connections({}).send(dead, 'SELECT 1').catch(({ message }) => message)
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await outcome).toBe('timeout: no answer in 10000 ms')
})
