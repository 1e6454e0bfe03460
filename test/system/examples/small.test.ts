// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('chat: each terminal shows the lines of the others', async () => {
  const run = examples()
  const [alice, bob] = [run('chat/chat.mjs', 'alice'), run('chat/chat.mjs', 'bob')]
  await Promise.all([alice, bob].map(chat => chat.shows(/here: (alice, bob|bob, alice)\)/)))
  alice.type('hello')
  await bob.shows('alice: hello\n')
  expect(await alice.end()).toBe(0)
  await bob.shows('- alice')
  expect(await bob.end()).toBe(0)
})

const watch = ['--import', new URL('../../../examples/troubleshooting/watch.mjs', import.meta.url).href]

test('troubleshooting: the preloaded file prints the members', async () => {
  const run = examples({ node: watch })
  await run('chat/chat.mjs', 'alice').shows(/\[chat\] members: alice \(this one: alice, 127\.0\.0\.1:\d+\)/)
})

test('troubleshooting: it also prints the reason for which a program waits', async () => {
  const run = examples({ node: watch, env: { PORT: '0' } })
  const first = run('shared-map/settings.mjs')
  await first.shows(/\[settings\] members: .* 127\.0\.0\.1:\d+\)/)
  await first.shows('[settings] join waits: only 1 of 3 `servers` are present')
  const others = [1, 2].map(() => run('shared-map/settings.mjs'))
  await first.shows(/\[settings\] members: [^,]+, [^,]+, [^,]+ \(/)
  await Promise.all([first, ...others].map(server => server.shows('on port')))
  await Promise.all(others.map(server => server.kill()))
  await first.shows(/\[settings\] members: [^,]+ \(.*\n$/)
})

test('testing: the tests of the application pass', async () => {
  const run = examples({ node: ['--test', '--test-reporter', 'tap'] })
  const tests = run('testing/box-office.test.mjs')
  expect([await tests.ended, tests.output]).toEqual([0, expect.stringContaining('# pass 10')])
  expectShown('docs/guides/developing.md', 'box-office', tests.output)
})
