import { byzantineMutants } from './byzantine-mutants.mjs'
import { commitMutants } from './commit-mutants.mjs'
import { contractMutants } from './contract-mutants.mjs'
import { epochMutants } from './epoch-mutants.mjs'
import { logMutants } from './log-mutants.mjs'
import { majorityMutants } from './majority-mutants.mjs'
import { restoreMutants } from './restore-mutants.mjs'
import { seatMutants } from './seat-mutants.mjs'
import { storageMutants } from './storage-mutants.mjs'

/**
 * Edits that break a numbered rule or the contract, each of them a plausible mistake. `find` must occur exactly once in
 * `file`. `tests` are the test files or folders that catch it soonest: see run.mjs.
 */
export const mutants = [
  ...byzantineMutants,
  ...commitMutants,
  ...contractMutants,
  ...epochMutants,
  ...logMutants,
  ...majorityMutants,
  ...restoreMutants,
  ...seatMutants,
  ...storageMutants,
]
