// @module-tag slow

import { join } from 'tutti'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { loopback } from '../../compat/loopback.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

/** The commands of the guide to replicated state. */

afterEach(killExamples)

test('tutti state names the absent holder of a state machine, and accepts the loss', async () => {
  const options = { ...loopback(), failureTimeoutMs: 3_000, servers: 3 }
  const run = examples({ join: { port: options.port, failureTimeoutMs: options.failureTimeoutMs } })
  const state = async (...args: string[]) => {
    const network = ['--interface', '127.0.0.1', '--port', `${options.port}`]
    const command = run('../dist/src/cli/main.js', 'state', 'shop', ...args, ...network)
    expect(await command.ended, command.output).toBe(0)
    return command.output
  }
  const holder = run('../test/system/examples/holder.mjs')
  const others = await Promise.all(['b', 'c'].map(name => join('shop', { ...options, name })))
  onTestFinished(async () => void (await Promise.all(others.map(group => group.leave()))))
  const seats = await others[0].replicate('seats', { initial: () => 100, apply: (free, count: number) => free - count })
  await holder.shows('sold')
  seats.close()
  await expect.poll(async () => (await others[1].states())[0].holders).toEqual(['web-506eaf'])

  // The others could tell that a killed process is dead.
  process.kill(holder.pid, 'SIGSTOP')
  for (const group of others) await expect.poll(() => group.view.members).toHaveLength(2)
  expectShown('docs/guides/replicated-state.md', 'absent', await state())
  expectShown('docs/guides/replicated-state.md', 'accept-loss', await state('--accept-loss', 'seats'))
  expect(await state()).not.toContain('web-506eaf')
})
