const SERVED = ['test/protocol/recovery/served-groups.test.ts']
const STALLS = ['test/protocol/majority/roll-call.test.ts']
const MODEL = ['test/protocol/membership/extensions.test.ts']
const CLIENTS = ['test/protocol/recovery/served-clients.test.ts']
const EXTENSIONS = 'src/protocol/membership/leases/extensions.ts'
const CHANGES = 'src/protocol/membership/agreement/requested-changes.ts'
const ROLL_CALL = 'src/protocol/membership/agreement/roll-call.ts'

const mutant = (name, tests, file, find, replace) => ({ name: `serve: ${name}`, file, find, replace, tests })

/** Mistakes with dedicated servers, and with their stalled clients. */
export const serveMutants = [
  mutant(
    'founds a group with too few witnesses',
    SERVED,
    'src/protocol/membership/discovery/witness-founding.ts',
    'others.length + 1',
    'others.length + 2',
  ),
  mutant('takes any absent seat for a witness', SERVED, 'src/wire/served.ts', '? areAbsentOnes', '? true'),
  mutant('forgets that an absent seat is a witness', SERVED, 'src/wire/served.ts', 'isServed(before)', 'false'),
  mutant('keeps an outdated state', SERVED, 'src/services/checkpoint/checkpointer.ts', '!draft.dropsMessages', 'true'),
  mutant(
    'begins a ballot without a roll call (M7)',
    STALLS,
    ROLL_CALL,
    'return this.missing.length === 0',
    'return true',
  ),
  mutant(
    'counts old answers (M7)',
    STALLS,
    ROLL_CALL,
    'nowMs - this.#roundFromMs > ROUND_MS_MAX',
    'this.#roundFromMs < 0',
  ),
  mutant('lets a joiner wait without end (M7)', STALLS, CHANGES, 'atMs + this.#view.failureTimeoutMs', 'Infinity'),
  mutant('lets a leave time out (M7)', STALLS, CHANGES, 'nowMs + patienceMs', 'Infinity'),
  mutant('delays a needed voter (M7)', STALLS, CHANGES, ' || lacksVoters(this.#view)', ''),
  mutant('extends a lease after its vote', MODEL, EXTENSIONS, 'this.#ballot.vote === undefined', 'true'),
  mutant('requests an extension after its vote', MODEL, EXTENSIONS, ' && this.isOpen', ''),
  mutant('extends no lease during a ballot', CLIENTS, EXTENSIONS, 'this.#ballot.vote === undefined', 'false'),
]
