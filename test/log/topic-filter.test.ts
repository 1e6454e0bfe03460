import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { addMessages, emptyFilter, filterTest } from '../../src/log/archive/topic-filter.js'
import { messagesRecord } from '../../src/log/messages-record.js'
import { Selector } from '../../src/services/feed/selector.js'
import { pack } from '../../src/services/msgpack/index.js'
import { byTier } from '../tier.js'

const CHANNEL = 0xfeed_0001

function recordOf(messages: Uint8Array[], channel = CHANNEL) {
  const prefixed = messages.flatMap(message => [Buffer.from(Uint32Array.of(message.length).buffer).reverse(), message])
  return messagesRecord({ rank: 0, safe: true, channel, count: messages.length, index: 1 }, Buffer.concat(prefixed), 7)
    .body
}

function filterOf(topics: string[]) {
  const filter = emptyFilter()
  addMessages(filter, recordOf(topics.map(topic => pack([topic, 0]))))
  return filter
}

const token = fc.constantFrom(
  'a',
  'b',
  '',
  '*',
  'ü',
  '😀',
  '\ud800',
  '\ufffd',
  '\ufeffa',
  'x'.repeat(40),
  'y'.repeat(210),
)
const topic = fc.array(token, { minLength: 1, maxLength: 6 }).map(tokens => tokens.join('.'))
/** Texts that tutti does not write: invalid UTF-8, the halves of a pair apart, and a byte order mark that is dropped. */
const strangeText = fc
  .array(fc.constantFrom('61', '2e', 'ff', 'c3', 'eda0bd', 'edb880', 'efbbbf', '79'.repeat(200)), { maxLength: 5 })
  .map(parts => Buffer.from(parts.join(''), 'hex'))
  .filter(({ length }) => length < 256)
const message = fc.oneof(
  topic.map(each => pack([each, 0])),
  strangeText.map(text => Buffer.from([0x92, 0xd9, text.length, ...text, 0])),
)

test('a filter admits every pattern that selects one of its messages', async () => {
  let selected = 0
  const holes = fc.array(fc.constantFrom('', '', '*', '>'), { maxLength: 6 })
  const property = fc.property(message, holes, fc.boolean(), (bytes, wildcards, isWhole) => {
    const selectorOf = (pattern: string) =>
      new Selector({ channel: { tag: CHANNEL, check: 0 }, bus: { name: 'bus', pattern } })
    const tokens = (selectorOf('>').topicOf(bytes, 0, bytes.length).topic as string).split('.')
    const pattern = tokens
      .map((each, i) => wildcards[i] || each)
      .join('.')
      .replace(/>.*/s, '>')
    if (!selectorOf(pattern).selectsPlain(bytes, 0, bytes.length)) return
    selected++
    const [filter, body] = [emptyFilter(), recordOf([Uint8Array.of(0x92), pack(['other', 0]), bytes])]
    addMessages(filter, isWhole ? [Buffer.concat(body)] : body)
    expect(filterTest(CHANNEL, ['none', pattern])(filter)).toBe(true)
  })
  await fc.assert(property, { seed: 1, numRuns: byTier(500, 2_000, 50_000) })
  expect(selected).toBeGreaterThan(400)
})

test('a filter of a hundred topics rules out nearly all others, and other channels', () => {
  const filter = filterOf(Array.from({ length: 100 }, (_, i) => `line.${i}.speed`))
  const admitted = Array.from({ length: 1_000 }, (_, i) => `line.${100 + i}.>`).filter(pattern =>
    filterTest(CHANNEL, [pattern])(filter),
  )
  expect(admitted.length).toBeLessThan(40)
  expect([CHANNEL, 5].map(channel => filterTest(channel)(filter))).toEqual([true, false])
  expect(filterTest(5, ['>'])(filter)).toBe(false)
})

test('ids in the topics leave the other tokens distinct, and a whole topic counts as such', () => {
  const admits = (filter, patterns: string[]) => patterns.map(pattern => filterTest(CHANNEL, [pattern])(filter))
  const orders = filterOf(Array.from({ length: 10_000 }, (_, id) => `order.${id}.paid`))
  expect(admits(orders, ['order.*.paid', 'order.*.sent', 'invoice.>'])).toEqual([true, false, false])
  expect(admits(filterOf(['eu.paid', 'us.sent']), ['eu.paid', 'eu.sent'])).toEqual([true, false])
})

test('a record that lacks some of its messages makes a filter admit everything', () => {
  const [head, messages] = recordOf([pack(['a', 0]), pack(['b', 0])])
  const filter = emptyFilter()
  addMessages(filter, [head, messages.subarray(0, -1)])
  expect(filterTest(5, ['c'])(filter)).toBe(true)
})
