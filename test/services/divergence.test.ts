import { expect, test } from 'vitest'
import { divergence, type ViewMark } from '../../src/services/transfer/divergence.js'

/** '1@0 2@5': the view with tag 1, and after message 5 the one with tag 2. */
const marks = (text: string): ViewMark[] => text.split(' ').map(mark => mark.split('@').map(Number) as [number, number])

test.each([
  ['the group left the shared view first', '1@0 2@8', 20, '1@0 3@5', 5],
  ['this log left it first', '1@0 2@5', 20, '1@0 3@8', 5],
  ['the last shared view counts', '1@0 2@5 4@9', 20, '1@0 2@5 3@9', 9],
  ['its own view has no messages', '1@0 2@5', 5, '1@0 3@8', 5],
  ['no view is shared, but the messages overlap', '2@10', 20, '3@12 4@30', 12],
  ['it ends before the views of the group', '2@10', 20, '3@20 4@30', 20],
])('a log departs from the group if %s', (_, own, index, theirs, expected) => {
  expect(divergence(marks(own), index, marks(theirs))).toBe(expected)
})
