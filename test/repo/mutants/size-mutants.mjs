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
    'applies the rest of a packet during a snapshot',
    'replica/manager',
    'this.reads.isActive && !isPauseNotice(delivery)',
    'false',
    'held-changes',
  ),
  mutant(
    'lets events overtake a snapshot',
    'event-gate',
    'this.#held.size === 0 && !reads.isActive',
    'true',
    'held-changes',
  ),
  mutant('lets a message overtake a change of its turn', 'event-gate', ' && !batch.some(isOfStates)', '', 'one-order'),
  mutant(
    'closes the windows during a snapshot',
    'event-gate',
    'unread.countedBytes < options.heldBytesMax',
    'false',
    'held-changes',
  ),
  mutant(
    'ignores an announced pause',
    'replica/directory/loads',
    'Math.min(patienceMs, PATIENCE_MS_MAX)',
    '0',
    'held-changes',
  ),
  mutant(
    'takes timers from the log beside a holder',
    'machines/map',
    'throw new NeedsHolder()',
    'void 0',
    'catching-up',
  ),
  mutant(
    'carries the snapshot of a dropped state',
    'replica/log/carried-state',
    'this.#base = this.#view =',
    'this.#view =',
    'saved-states',
  ),
  mutant('records a failed change as a success', 'replica/machine', 'failure && isBounded', 'false', 'saved-states'),
]
