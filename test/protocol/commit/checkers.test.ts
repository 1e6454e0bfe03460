import { expect, test } from 'vitest'
import { checkTransactions } from '../../../campaigns/workloads/transactions/checkers.js'
import type { Event } from '../../../campaigns/workloads/transactions/history.js'

const PREPARED = 'a held, a yes, b held, b yes'

test.each([
  [`${PREPARED}, a committed, b committed, b committed, a return committed`, []],
  ['a held, a aborted, b aborted, a return aborted', []],
  [`${PREPARED}, a committed, b aborted`, ['atomic-commit']],
  [`${PREPARED}, a return aborted, a committed, b committed`, ['atomic-commit']],
  ['a held, a yes, b held, a committed, b yes, b committed', ['commit-validity']],
  ['a held, a yes, b yes, a committed', ['commit-validity']],
  ['a return committed', ['commit-validity']],
  [`${PREPARED}, a committed`, ['nothing-held']],
  ['a aborted, a held', ['nothing-held']],
  [`a open, b open, a call, ${PREPARED}, a committed, a stop, b lost, b possible_loss`, []],
  [`a open, b open, a call, ${PREPARED}, a stop, b stop, b open, a lost`, []],
  [`a open, b open, a call, ${PREPARED}, a stop, b lost`, ['no-needless-loss']],
  [`${PREPARED}, a committed, b lost, b possible_loss, b aborted`, ['atomic-commit']],
  [`${PREPARED}, a committed, b possible_loss`, ['nothing-held']],
  ['a stuck', ['nothing-held']],
  ['a error', ['no-errors']],
])('%s violates %j', (steps, checkers) => {
  const history = `a call, ${steps}`.split(', ').map(step => {
    const [host, type, result] = step.split(' ')
    return { host, type: type.replace('_', ' '), result, id: 'x', call: 1, participants: ['a', 'b'], atMs: 0 } as Event
  })
  expect([...new Set(checkTransactions(history).map(({ checker }) => checker))]).toEqual(checkers)
})
