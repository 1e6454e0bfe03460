const FOUNDERS = ['test/protocol/scenarios/founders.test.ts']
const ONE_HOST = ['test/group/one-host.test.ts']
const STOPPED = ['test/node/stopped-process.test.ts']
const AGREEMENT = 'src/protocol/membership/agreement'
const DIRECTORY = 'src/services/replica/directory'

const mutant = (tests, name, file, find, replace) => ({ name: `founders: ${name}`, file, find, replace, tests })

/** A new lineage commits although a process that could hold data is missing, or it continues the wrong history. */
export const founderMutants = [
  mutant(FOUNDERS, 'a majority begins a lineage', 'src/wire/founders.ts', '(view.servers ?? 0) : 0', '0 : 0'),
  mutant(
    FOUNDERS,
    'misled survivors need only a majority',
    'src/protocol/membership/installed-view.ts',
    'mayBeMisled ? withFounders',
    'false ? withFounders',
  ),
  mutant(
    FOUNDERS,
    'a server counts before it has shown its data',
    `${AGREEMENT}/founding.ts`,
    'hasAllData(view, next, draft, knowledge) ?',
    'true ?',
  ),
  mutant(
    FOUNDERS,
    'a witness lets an empty state begin',
    `${AGREEMENT}/founding.ts`,
    'beginsAnew ? withFounders',
    'false ? withFounders',
  ),
  mutant(
    FOUNDERS,
    'a later state is not elected',
    `${AGREEMENT}/state-holders.ts`,
    'held !== undefined &&',
    'false &&',
  ),
  mutant(
    FOUNDERS,
    'the first history of a map wins',
    `${DIRECTORY}/elected-directory.ts`,
    'b.confirmed! - a.confirmed!',
    '0',
  ),
  mutant(
    FOUNDERS,
    'a firewall proves the death of a holder',
    `${DIRECTORY}/holder-probes.ts`,
    'trustsAllHosts ||',
    'true ||',
  ),
  mutant(ONE_HOST, 'a younger voter gets the older one refused', 'src/runtime/one-host.ts', '.slice(0, rank)', ''),
  mutant(ONE_HOST, 'a process is refused after it has begun', 'src/runtime/one-host.ts', 'this.#isStrict = true', ''),
  mutant(
    ONE_HOST,
    'a stale process does not wait for its neighbours',
    'src/group/group.ts',
    'if (isStale) this.#services',
    'if (false) this.#services',
  ),
  mutant(
    ONE_HOST,
    'a map opens in an existing directory beside a stopped process',
    `${DIRECTORY}/directory-locator.ts`,
    '&& this.#pollNeighbours())',
    '&& false)',
  ),
  mutant(
    STOPPED,
    'a stopped process on another port of `peers` is overlooked',
    'src/runtime/neighbours.ts',
    '(driver.peerContacts ?? [])',
    '[]',
  ),
  mutant(
    STOPPED,
    'a stopped process at a former address is overlooked',
    'src/runtime/neighbours.ts',
    ', [options.interface, peers]]',
    ']',
  ),
]
