import { expect, test } from 'vitest'
import { LogModel } from '../../campaigns/workloads/feed/log-model.js'
import { messagesRecord } from '../../src/log/messages-record.js'
import { installed, viewOf } from '../protocol/membership/views.js'

const publication = (number: number, index: number) => {
  const text = Buffer.from(`<<${number}>>`)
  const head = { rank: 0, safe: true, channel: 1, count: 1, index } as const
  return messagesRecord(head, Buffer.concat([Buffer.of(0, 0, 0, text.length), text]))
}

/** Returns the model after the group has logged two publications, and another server has founded a lineage. */
function modelAfter(founded: { expect: number; index: number }): LogModel {
  const model = new LogModel()
  const logOf = (host: string) => model.tap(host, { append() {} } as never)
  logOf('a').append([installed('a1', viewOf(1, 'a1', 'b1')), publication(0, 1), publication(1, 2)], true)
  const view = { ...viewOf(2, 'c1'), lineage: '22'.repeat(8), expect: founded.expect }
  logOf('c').append([installed('c1', view, founded.index)], true)
  return model
}

test('an empty provisional lineage leaves the history of the group as it is', () => {
  const model = modelAfter({ expect: 3, index: 0 })
  expect(model.log.map(({ number }) => number)).toEqual([0, 1])
  expect(model.sharedUpTo(1)).toBe(Infinity)
})

test.each([
  ['is empty and not provisional', { expect: 0, index: 0 }, []],
  ['is provisional and not empty', { expect: 3, index: 1 }, [0]],
])('a lineage that %s shows as a loss of publications', (_, founded, kept) => {
  const model = modelAfter(founded)
  expect(model.log.map(({ number }) => number)).toEqual(kept)
  expect(model.sharedUpTo(1)).toBe(founded.index)
})
