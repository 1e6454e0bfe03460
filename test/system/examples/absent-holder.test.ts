// @module-tag slow

import { join } from 'tutti'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { loopback } from '../../compat/loopback.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

/** The commands of the guide to replicated state. */

afterEach(killExamples)

test('tutti state names the absent holder of a map, and accepts the loss', async () => {
  const options = { ...loopback(), failureTimeoutMs: 3_000, servers: 3 }
  const run = examples({ env: { PORT: '0' }, join: { port: options.port, failureTimeoutMs: options.failureTimeoutMs } })
  const state = async (...args: string[]) => {
    const network = ['--interface', '127.0.0.1', '--port', `${options.port}`]
    const command = run('../dist/src/cli/main.js', 'state', 'settings', ...args, ...network)
    expect(await command.ended, command.output).toBe(0)
    return command.output
  }
  const holder = run('shared-map/settings.mjs')
  const others = await Promise.all(['b', 'c'].map(name => join('settings', { ...options, name })))
  onTestFinished(async () => void (await Promise.all(others.map(group => group.leave()))))
  const [, port] = await holder.shows(/on port (\d+)/)
  const save = () => fetch(`http://127.0.0.1:${port}/dark-mode`, { method: 'PUT', body: 'on' })
  await expect.poll(async () => (await save()).status).toBe(200)
  const [, name] = await holder.shows(/^(\S+) has set/m)

  // The others could tell that a killed process is dead.
  process.kill(holder.pid, 'SIGSTOP')
  for (const group of others) await expect.poll(() => group.view.members).toHaveLength(2)
  expectShown('docs/guides/replicated-state.md', 'absent', (await state()).replace(name, 'web-506eaf'))
  expectShown('docs/guides/replicated-state.md', 'accept-loss', await state('--accept-loss', 'map settings'))
  expect(await state()).not.toContain(name)
})
