import { afterEach, expect, test } from 'vitest'
import { filesIn, textOf } from '../../repo/docs/files.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('every example exits when its member fails', () => {
  const members = filesIn('examples', /\.m?js$/).filter(path => /\bjoin\b.* from 'tutti'/.test(textOf(path)))
  const stays = (text: string) => /exitOnFailure|'left'/.test(text) && !text.includes('exitOnFailure: true')
  expect(members.length).toBeGreaterThan(30)
  expect(members.filter(path => stays(textOf(path)))).toEqual([])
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
  expect(example.output).toContain('(ERR_TUTTI_REMOVED). The process exits')
})
