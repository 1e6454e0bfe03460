import { expect, test } from 'vitest'
import { isRolledBack, keeps } from '../../src/wire/ancestry.js'

const earlier = { lineage: 'x', id: 5 }
const from = (lineage: string, viewId: number) => ({ lineage, viewId })

test.each([
  ['its own lineage', { lineage: 'x' }, true],
  ['a new group', {}, false],
  ['a restored group, or one that 0.7 has re-formed', { staleAt: 99 }, false],
  ['a cut at that message', { ancestors: [from('x', 5)], staleAt: 50 }, true],
  ['a cut before that message', { ancestors: [from('x', 5)], staleAt: 49 }, false],
  ['a cut of an empty log', { ancestors: [from('x', 5)] }, false],
  ['a cut of a log with a longer tail in an earlier view', { ancestors: [from('x', 4)], staleAt: 99 }, false],
  ['two cuts, the first within its view', { ancestors: [from('x', 5), from('y', 2)], staleAt: 99 }, false],
  ['two cuts after its view', { ancestors: [from('x', 6), from('y', 2)], staleAt: 99 }, true],
])('whether message 50 of view 5 is known to be in %s', (_, view, isKept) => {
  expect(keeps({ lineage: 'z', ...view }, earlier, 50)).toBe(isKept)
})

test.each([
  ['the next view, right after that message', { id: 6 }, 50, false],
  ['a later view, before that message', { id: 9 }, 49, true],
  ['another view with the same number', { id: 5 }, 99, true],
  ['an earlier view', { id: 4 }, 99, true],
  ['another lineage', { lineage: 'z', id: 1 }, 0, false],
  ['a group without logs', { id: 6, logged: false }, 0, false],
])('whether a client with message 50 of view 5 sees a rollback in %s', (_, view, index, expected) => {
  expect(isRolledBack({ agreed: { lineage: 'x', logged: true, ...view }, index }, earlier, 50)).toBe(expected)
})
