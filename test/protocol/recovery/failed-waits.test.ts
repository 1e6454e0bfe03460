import { lock } from 'tutti/lock'
import { expect, test, vi } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'

test('a call that waits for a lock learns that a failed disk has stopped its member', async () => {
  const sim = new Simulation({ seed: 1 })
  const group = await sim.join('shop', { name: 'a', log: { dir: 'log' } })
  const onError = vi.fn()
  group.on('error', onError).on('message', () => {})
  void lock(group, 'import', () => new Promise(() => {}))
  const waiting = lock(group, 'import', () => {}).catch(error => error)
  await sim.run(500)
  sim.disk('a', 'log').failing = 'write'
  group.offer('anything')
  await sim.run(500)
  const [cause] = onError.mock.calls[0]
  expect(cause.code).toBe('ERR_TUTTI_LOG')
  expect(await waiting).toMatchObject({ code: 'ERR_TUTTI_LEFT', cause })
  expect(group.signal.reason).toMatchObject({ name: 'AbortError', cause })
})
