import { expect, test, vi } from 'vitest'
import { merge, restoreOf } from '../../../src/protocol/commit/merge.js'
import { OUTCOMES_KEPT } from '../../../src/protocol/commit/recent-outcomes.js'
import { type TableOperation, TransactionTable } from '../../../src/protocol/commit/table.js'
import { TRANSACTIONS_MACHINE } from '../../../src/services/machines/transactions.js'

const begin = (id: string): TableOperation => ['begin', id, 'group', ['a', 'b'], new Uint8Array()]

/** @param incarnation  begins with the member's name */
function send(table: TransactionTable, incarnation: string, ...operations: TableOperation[]): void {
  for (const operation of operations) table.apply(operation, { name: incarnation[0], incarnation }, 5n)
}

/** a has begun `x` and voted yes. */
function halfVoted(): TransactionTable {
  const table = new TransactionTable()
  for (const name of 'ab') send(table, name, ['open', name, true])
  send(table, 'a', begin('x'), ['yes', ['x']])
  return table
}

test('a participant that restarts before its vote aborts the transaction, and one that has voted does not (T3)', () => {
  const outcomes = ['b2', 'a2'].map(restarted => {
    const table = halfVoted()
    send(table, restarted, ['open', restarted, true])
    send(table, 'b', ['yes', ['x']])
    return table.outcome('x')
  })
  expect(outcomes).toEqual(['aborted', 'committed'])
})

test('an outcome stays in snapshots until the last done, and finished ones are bounded (T5)', () => {
  const table = halfVoted()
  send(table, 'b', ['yes', ['x']], ['done', ['x']])
  for (let i = 0; i <= 2 * OUTCOMES_KEPT; i++) {
    send(table, 'a', begin(`${i}`), ['decide', `${i}`, ['cancelled', 'a', '']], ['done', [`${i}`]])
    send(table, 'b', ['done', [`${i}`]])
  }
  const copy = TRANSACTIONS_MACHINE.restore!([...TRANSACTIONS_MACHINE.snapshot!(table)])
  expect(['x', '0', `${OUTCOMES_KEPT}`].map(id => copy.outcome(id))).toEqual(['committed', undefined, 'aborted'])
  expect(copy.entries).toEqual(table.entries)
})

test.each([
  [5n, 'committed'],
  [4n, 'aborted'],
])(
  'a transaction of a discarded table waits for all participants: stable up to %s, it is %s',
  (stableToken, outcome) => {
    const [behind, ahead, table] = [halfVoted(), halfVoted(), new TransactionTable()]
    send(ahead, 'b', ['yes', ['x']])
    send(table, 'a', ...merge({ table: behind, stableToken, self: 'a' }, table).operations)
    expect(table.outcome('x')).toBeUndefined()
    send(table, 'b', ...merge({ table: ahead, stableToken, self: 'b' }, table).operations)
    send(table, 'b', restoreOf(table.entries.get('x')!, null))
    expect(table.outcome('x')).toBe(outcome)
  },
)

test('malformed operations are counted and dropped', () => {
  const [table, malformed] = [halfVoted(), vi.fn()]
  table.observer = { onMalformed: malformed } as never
  for (const change of [null, [null], [['yes', 'x']], [['decide', 'x', 'maybe']], [['constructor']]])
    TRANSACTIONS_MACHINE.apply(table, change as never, { from: { name: 'b', incarnation: 'b' } } as never)
  expect(malformed).toHaveBeenCalledTimes(5)
  expect(table.save()).toEqual(halfVoted().save())
})
