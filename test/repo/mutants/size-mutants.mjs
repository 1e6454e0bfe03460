/** Edits that break large or closed states; see mutants.mjs. */
const mutant = (name, file, find, replace, test) => ({
  name: `size: ${name}`,
  file: `src/services/${file}.ts`,
  find,
  replace,
  tests: [`test/services/replica/${test}.test.ts`],
})

export const sizeMutants = [
  mutant(
    'applies changes during a snapshot',
    'replica/copy',
    'if (this.#hold?.isActive)',
    'if (false)',
    'held-changes',
  ),
  mutant('grants a lock before held changes', 'replica/copy', ' || this.traits.isArbiter', '', 'held-changes'),
  mutant('answers a call before held changes', 'calls/responder', 'isHeld: true', 'isHeld: false', 'held-changes'),
  mutant('ignores an announced pause', 'replica/loads', 'Math.min(patienceMs, PATIENCE_MS_MAX)', '0', 'held-changes'),
  mutant(
    'takes timers from the log beside a holder',
    'machines/map',
    'throw new NeedsHolder()',
    'void 0',
    'catching-up',
  ),
  mutant(
    'carries the snapshot of a dropped state',
    'replica/carried-state',
    'this.#base = this.#view =',
    'this.#view =',
    'saved-states',
  ),
  mutant('records a failed change as a success', 'replica/machine', 'failure && isUpgraded', 'false', 'saved-states'),
]
