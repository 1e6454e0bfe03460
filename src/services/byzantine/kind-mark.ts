// The rule of replica/state-kind.ts must begin at the same change for every copy and every replay. A level would do
// that, but it changes the table, so that no member could go back to release 0.10. So the rule begins at a *mark*: an
// ordinary change of a state that nobody can open. Members of 0.10 store it like any other change, and no snapshot ever
// replaces it.
//
// An honest member sends the mark only when all members have the rule. A faulty one can send it earlier. The copies of
// the two releases then differ only if `apply` breaks the rule, and only until the next snapshot (B49).

import type { StateMessage, StateTable } from './state-table.js'

/** `replicate` refuses the empty name. */
const NAME = ''

export const KIND_MARK: StateMessage = ['change', NAME, 0, new Uint8Array(0)]

/** The index of the first mark, or infinity if there is none. */
export const kindMarkIndex = (table: StateTable): number => table.get(NAME)?.changes[0][1] ?? Number.POSITIVE_INFINITY
