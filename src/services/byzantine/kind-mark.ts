// The rule of replica/state-kind.ts must begin at the same change for every copy and every replay, and a log from
// before 0.11 can have changes that break it. So the rule begins at a *mark*: an ordinary change of a state that nobody
// can open. No snapshot ever replaces it.

import type { StateMessage, StateTable } from './state-table.js'

/** `replicate` refuses the empty name. */
const NAME = ''

export const KIND_MARK: StateMessage = ['change', NAME, 0, new Uint8Array(0)]

/** The index of the first mark, or infinity if there is none. */
export const kindMarkIndex = (table: StateTable): number => table.get(NAME)?.changes[0][1] ?? Number.POSITIVE_INFINITY
