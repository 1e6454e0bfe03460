import { afterEach, expect, test } from 'vitest'
import { filesIn, textOf } from '../../repo/docs/files.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

/** These end by themselves, and a fatal error rejects a call that they await. */
const SHORT_LIVED = [
  'consumer/publisher.mjs',
  'large-file/send.mjs',
  'requests/customer.mjs',
  'transactions/shop.mjs',
  'voting/quotes.mjs',
]

test('every example that keeps running exits when its member ends', () => {
  const members = filesIn('examples', /\.m?js$/).filter(path => /\bjoin\b.* from 'tutti'/.test(textOf(path)))
  const others = members.filter(path => !textOf(path).includes('exitOnFailure: true'))
  expect(others.sort()).toEqual(SHORT_LIVED.map(file => `examples/${file}`))
})

test.each([
  ['chat/chat.mjs'],
  ['clean-shutdown/server.mjs', '0'],
  ['cron/jobs.mjs'],
  ['leader/mailbox.mjs'],
  ['monitoring/member.mjs', 'a', '0'],
  ['socket-io/server.js', '0'],
])('%s exits with 1 after a fatal error', { tags: 'slow' }, async (file, ...args) => {
  const example = examples({ env: { TUTTI_TEST_FATAL: '1', PORT: '0' } })(file, ...args)
  expect(await example.ended).toBe(1)
  expect(example.output).toContain('the member has ended')
})
