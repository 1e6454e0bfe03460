const UNIT = ['test/protocol/relay/relay-network.test.ts']
const CLIENTS = ['test/protocol/relay/clients.test.ts']
const TURNS = ['test/protocol/scenarios/turns.test.ts']
const NETWORK = 'src/protocol/relay/relay-network.ts'
const TESTS = 'src/protocol/relay/path-tests.ts'
const ADMISSION = 'src/protocol/membership/discovery/admission.ts'

const mutant = (name, file, find, replace, tests) => ({ name: `relaying: ${name}`, file, find, replace, tests })

/** Mistakes in relaying between clients, and in the turns at a broken link. */
export const relayMutants = [
  mutant('forwards for a server', NETWORK, 'routes.isClient || !from.isClient', 'routes.isClient', UNIT),
  mutant(
    'takes relayed packets from a client',
    NETWORK,
    '!routes.isClient || relay.isClient',
    '!routes.isClient',
    UNIT,
  ),
  mutant(
    'believes the refusal of a gateway',
    NETWORK,
    'this.#last!.routes.isShielded(route)) return',
    'false) return',
    UNIT,
  ),
  mutant('takes a place without its nonce', TESTS, 'if (!isAnswer) return', '', UNIT),
  mutant('diverts a client that is still heard', TESTS, 'nowMs < route.heardAtMs + SILENT_MS', 'false', UNIT),
  mutant('gives two containers one name', 'src/protocol/relay/names.ts', 'step < PORTS &&', 'false &&', UNIT),
  mutant(
    'lets relayed packets fill the link',
    'src/protocol/relay/forwarder.ts',
    'if (this.#network.isSendQueueLong) return 0',
    '',
    UNIT,
  ),
  mutant('fills the send buffer', 'src/protocol/relay/forwarder.ts', 'this.#network.watchSendQueue?.()', '{}', UNIT),
  mutant('relays before it reads', 'src/protocol/relay/forwarder.ts', ' || this.#network.hasBacklog', '', UNIT),
  mutant(
    'lets a majority outrun the relay',
    'src/protocol/view/majority/commits.ts',
    'if (congestion.isRelayed)',
    'if (false)',
    CLIENTS,
  ),
  mutant(
    'keeps a silent relay',
    'src/protocol/relay/route-table.ts',
    'nowMs < route.heardAtMs + RELAY_MS',
    'true',
    CLIENTS,
  ),
  mutant(
    'blames a client for the lost server of another',
    'src/protocol/membership/failure/suspicion-reports.ts',
    '? 2 * PAIR_MS + failureTimeoutMs : PAIR_MS',
    '? PAIR_MS / 2 : PAIR_MS',
    CLIENTS,
  ),
  mutant('lets a member with two broken links displace', ADMISSION, 'others.length > 0 || ', '', TURNS),
  mutant(
    'lets a client displace a server',
    ADMISSION,
    'isClientIn(view, member) || !isClientIn(view, joiner)',
    'true',
    TURNS,
  ),
]
