import { expect, test } from 'vitest'
import { checkIn, firstMessagesOf, messagesRecord } from '../../src/log/messages-record.js'

const CHECK = 0xfedcba987654
/** The last message has the size of a check. */
const MESSAGES = Uint8Array.of(0, 0, 0, 1, 97, 0, 0, 0, 2, 98, 99)

function recordOf(channel: number, check: number, count = 2) {
  const messages = MESSAGES.subarray(0, count === 2 ? undefined : 5)
  const { type, body } = messagesRecord({ rank: 0, safe: true, channel, count, index: 1 }, messages, check)
  return { number: 1, type, body: Buffer.concat(body) }
}

test('a record has the check of its channel behind the messages', () => {
  const [plain, checked] = [recordOf(7, 0), recordOf(7, CHECK)]
  expect(checked.body.toHex()).toBe(`${plain.body.toHex()}fedcba987654`)
  expect([plain, checked].map(checkIn)).toEqual([0, CHECK])
})

test('a record of the group itself has no check', () => {
  expect(recordOf(0, CHECK)).toEqual(recordOf(0, 0))
})

test.each([0, CHECK])('a cut within a record keeps the check %i', check => {
  expect(firstMessagesOf(recordOf(7, check), 1)).toEqual(recordOf(7, check, 1))
})
