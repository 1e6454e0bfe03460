// @module-tag slow

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { joinOthers } from '../../bench/harness/joining.js'
import { ROOT } from '../compat/release.js'
import { freePort } from '../ports.js'
import { warningsOf } from '../warnings/warnings.js'

const RUN = { members: 2, senders: 1, bytes: 100, trains: true, order: 'fifo', safe: false, rank: 0 }

test.concurrent.for([
  ['member', RUN],
  ['latency-member', RUN],
  ['failover-member', { name: 'a', expect: 2 }],
  ['transaction-member', { name: 'a', names: ['a', 'b'], protocols: [] }],
])('a %s that stays alone says so, and names no option', async ([program, settings], { onTestFinished }) => {
  const port = freePort()
  const argument = JSON.stringify({ ...settings, group: `bench-${port}`, interface: '127.0.0.1', port })
  const child = fork(`${ROOT}dist/bench/harness/${program}.js`, [argument], { execArgv: [], silent: true })
  onTestFinished(() => void child.kill('SIGKILL'))
  // Only the member of the failover benchmark reports before it joins.
  child.once('message', () => child.send('join'))
  const [first] = await once(child.stderr.setEncoding('utf8'), 'data')
  expect(first).not.toContain('expect')
  expect(first).toContain('a process of the benchmark has waited more than 10 s for the others')
})

test('a member of a benchmark warns of other waits at once, without advice on options', async () => {
  await joinOthers('bench', {}, async (_, { waiting }) => {
    waiting({ call: 'join', reason: 'members', members: [], remedy: 'lower `expect`' })
    waiting({ call: 'join', reason: 'unanswered', members: [], remedy: 'b has not answered' })
    waiting({ call: 'send', reason: 'unanswered', members: [], remedy: 'b is silent. Lower `failureTimeoutMs`' })
    waiting({
      call: 'join',
      reason: 'multicast',
      members: [],
      remedy: 'no multicast. Run `tutti probe`, or use `peers`',
    })
    waiting({ call: 'send', reason: 'log', members: [], remedy: 'the disk is full' })
  })
  expect(await warningsOf('TUTTI_WAITING')).toEqual([
    expect.stringMatching(/send waits: b is silent$/),
    expect.stringContaining('join waits: no multicast. Run `tutti probe`'),
    expect.stringContaining('send waits: the disk is full'),
  ])
})
