import { expect, test } from 'vitest'
import { addArgumentRules } from '../../src/cli/arguments.js'
import { lanCommand } from '../../src/cli/bench/lan.js'
import { serveCommand } from '../../src/cli/serve.js'
import { runHere } from './run-here.js'

test.each([
  [serveCommand, '--message-bytes-max=32MiB', { messageBytesMax: 33_554_432 }],
  [serveCommand, '--message-bytes-max=1.5 kB', { messageBytesMax: 1_500 }],
  [serveCommand, '--failure-timeout-ms=3s', { failureTimeoutMs: 3_000 }],
  [serveCommand, '--failure-timeout-ms=3000', { failureTimeoutMs: 3_000 }],
  [serveCommand, '--http=:7476', { http: { host: '127.0.0.1', port: 7476 } }],
  [lanCommand, '--warm-up=0', { warmUp: 0 }],
  [lanCommand, '--warm-up=500ms', { warmUp: 0.5 }],
])('%$: a command accepts a value as people type it', (create, flag, values) => {
  const command = addArgumentRules(create()).exitOverride()
  command.parseOptions([flag])
  expect(command.opts()).toMatchObject(values)
})

test.each([
  [['--name', '--http=7476'], '--name needs a value, but --http follows it'],
  [['--name', 'a\r'], '"a\\r" has a control character'],
  [['--log', '~/orders'], 'the shell has not expanded'],
  [['--message-bytes-max', '32'], '64'],
  [['--failure-timeout-ms', '3MiB'], 'invalid'],
])('%j is refused', async (flags, problem) => {
  const { code, stderr } = await runHere('serve', 'orders', '--interface', '127.0.0.1', ...flags)
  expect([code, stderr]).toEqual([2, expect.stringContaining(problem)])
})
