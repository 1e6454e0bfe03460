import type { StateMachine } from '../../../src/services/machines/contract.js'

interface Posting {
  readonly id: string
  /** Changed through one reference, and read through the other. */
  followers: number
}

export interface LedgerState {
  /** Drawn by `initial`, so the copies agree on it only if they begin with the same call of that. */
  readonly salt: number
  readonly postings: Posting[]
  last?: Posting
}

export interface LedgerChange {
  readonly id: string
}

/** The result of a change is its place in the ledger. */
export const ledgerMachine = (salt: number): StateMachine<LedgerState, LedgerChange, number> => ({
  initial: () => ({ salt, postings: [] }),
  apply(ledger, { id }, { reply }) {
    const posting = { id, followers: 0 }
    const place = ledger.postings.push(posting) - 1
    if (ledger.last !== undefined) ledger.last.followers++
    ledger.last = posting
    reply(place)
  },
})
