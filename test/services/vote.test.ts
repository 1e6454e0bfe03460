import type { Member } from 'tutti'
import { expect, test } from 'vitest'
import { AnswerVote } from '../../src/services/calls/vote.js'

test('a vote that lacks replicas says so', () => {
  const vote = new AnswerVote([{ name: 'a', incarnation: '1' } as Member])
  expect(String(vote.majority(5))).toContain('Too few members have a handler (4 short of electorateMin)')
})
