import { expect, test } from 'vitest'
import { addArgumentRules } from '../../src/cli/arguments.js'
import { benchCommand } from '../../src/cli/bench/command.js'
import { feedCommand } from '../../src/cli/bench/feed.js'
import { lanCommand } from '../../src/cli/bench/lan.js'
import { wireCommand } from '../../src/cli/bench/wire.js'
import { pipeCommand } from '../../src/cli/pipe/command.js'
import { probeCommand } from '../../src/cli/probe.js'
import { serveCommand } from '../../src/cli/serve.js'
import { simCommand } from '../../src/cli/sim.js'
import { runHere } from './run-here.js'

test.each([
  [serveCommand, '--message-bytes-max=32MiB', { messageBytesMax: 33_554_432 }],
  [serveCommand, '--message-bytes-max=1.5 kB', { messageBytesMax: 1_500 }],
  [serveCommand, '--failure-timeout-ms=3s', { failureTimeoutMs: 3_000 }],
  [serveCommand, '--failure-timeout-ms=3000', { failureTimeoutMs: 3_000 }],
  [serveCommand, '--keep-ms=2w', { keepMs: 1_209_600_000 }],
  [serveCommand, '--keep-ms=Infinity', { keepMs: Infinity }],
  [serveCommand, '--keep-bytes=1TB', { keepBytes: 1e12 }],
  [serveCommand, '--http=:7476', { http: { host: '127.0.0.1', port: 7476 } }],
  [serveCommand, '--http=127.000.000.001:7476', { http: { host: '127.0.0.1', port: 7476 } }],
  [serveCommand, '--port=7475\r', { port: 7_475 }],
  [serveCommand, '--memory-share-max=60%', { memoryShareMax: 0.6 }],
  [lanCommand, '--warm-up=0', { warmUp: 0 }],
  [lanCommand, '--warm-up=500ms', { warmUp: 0.5 }],
])('%$: a command accepts a value as people type it', (create, flag, values) => {
  const command = addArgumentRules(create()).exitOverride()
  command.parseOptions([flag])
  expect(command.opts()).toMatchObject(values)
})

test.each([
  [serveCommand, '--peers a,b --peers c', { peers: ['a,b', 'c'] }],
  [serveCommand, '--secret-file a --secret-file b', { secretFile: ['a', 'b'] }],
  [pipeCommand, '--faults loss=10% --faults delay=1s', { faults: 'loss=10%,delay=1s' }],
  [probeCommand, '--interface a,b c --interface d', { interface: ['a', 'b', 'c', 'd'] }],
  [
    simCommand,
    '--faults crash --faults pause --orders fifo --orders total',
    { faults: ['crash', 'pause'], orders: ['fifo', 'total'] },
  ],
  [benchCommand, '--sizes 1kB,10 --sizes 20', { sizes: [1_000, 10, 20] }],
  [benchCommand, '--loss 5% --loss 0 --groups 30 --groups 10', { loss: [0, 5], groups: [10, 30] }],
  [feedCommand, '--rates 10 --rates 20,10', { rates: [10, 20] }],
  [wireCommand, '--mbit 10 --mbit 20', { mbit: [10, 20] }],
])('%$: a list that is given several times has all its values, and not the default', (create, flags, values) => {
  const command = addArgumentRules(create()).exitOverride()
  command.parseOptions(flags.split(' '))
  expect(command.opts()).toMatchObject(values)
})

test.each([
  [['--name', '--http=7476'], '--name needs a value, but --http follows it'],
  [['--name', 'a\r'], '"a\\r" has a control character'],
  [['--servers', 'a:4222,b:4222'], 'pass their hosts in the option peers (--peers)'],
  [['--servers', 'a,b', '--servers', 'c', '--name', 'd'], "lists a, b and c, but this member's name is d"],
  [['--log', '~ann/orders'], 'the shell has not expanded'],
  [['--message-bytes-max', '32'], '64'],
  [['--failure-timeout-ms', '3MiB'], 'You can add a unit, as in 500ms'],
  [['--keep-ms', '6M'], 'write 6min or 180d'],
  [['--keep-ms', '-1'], 'or Infinity for no limit'],
  [['--keep-bytes', 'lots'], 'You can add a unit, as in 64kB'],
])('%j is refused', async (flags, problem) => {
  const { code, stderr } = await runHere('serve', 'orders', '--interface', '127.0.0.1', ...flags)
  expect([code, stderr]).toEqual([2, expect.stringContaining(problem)])
})
