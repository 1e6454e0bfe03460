const mutant = (name, file, find, replace, test) => ({
  name: `seats: ${name}`,
  file: `src/${file}`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

const SCENARIOS = 'protocol/recovery/seats'
const RULES = 'protocol/membership/seat-rules'

/** Edits that break the rules of docs/internals/seats.md. */
export const seatMutants = [
  mutant(
    'a restarted log has a new seat (S1)',
    'protocol/engine/engine.ts',
    'persisted?.seat ?? incarnation',
    'incarnation',
    SCENARIOS,
  ),
  mutant(
    'the quorum shrinks with the view (S2)',
    'protocol/membership/quorum/voters.ts',
    'if (seats === undefined) return electorateOfVoters',
    'if (seats !== null) return electorateOfVoters',
    SCENARIOS,
  ),
  mutant(
    'a durable send needs a quorum of the view only (S2)',
    'services/durability.ts',
    '= electorateOf(agreed)',
    '= electorateOfVoters(electorateOf(agreed).acceptors)',
    SCENARIOS,
  ),
  mutant(
    'a quorum needs no member with the log (S2)',
    'protocol/membership/quorum/voters.ts',
    'peers.some(({ voter }) => voter) && ',
    '',
    RULES,
  ),
  mutant(
    'a promised log enters an older era (S3)',
    'protocol/membership/restart/group-restart.ts',
    'era < highestBallot(this.#self)',
    'era < 0',
    RULES,
  ),
  mutant(
    'the group never outbids a failed restart (S3)',
    'protocol/membership/quorum/seating.ts',
    'if (promised <= era) return era',
    'if (promised >= 0) return era',
    SCENARIOS,
  ),
  mutant(
    'a restart ignores the former seats (S4)',
    'wire/seats.ts',
    ' && (formerSeats === undefined || isMajority(formerSeats))',
    '',
    RULES,
  ),
  mutant(
    'a change ends before it is stored (S4)',
    'protocol/membership/quorum/seating.ts',
    'peer.voter || !holdsSeat(view, peer)',
    'true',
    RULES,
  ),
  mutant(
    'a vote with seats hides one without (S4)',
    'protocol/membership/restart/restart-rules.ts',
    ', ...newestOf(votes.filter(({ value }) => !hasSeats(value)))',
    '',
    RULES,
  ),
  mutant(
    'a log is void before its replacement has arrived (S5)',
    'services/transfer/log-receiver.ts',
    'kept === 0 && host.hasSeats',
    'kept < 0',
    SCENARIOS,
  ),
  mutant(
    'a joiner waits for the quorum that needs it (S5)',
    'services/transfer/log-sender.ts',
    ' && !hasSeats',
    '',
    SCENARIOS,
  ),
  mutant(
    'a majority founds a group (S6)',
    'protocol/membership/quorum/seating.ts',
    'view.expect > 0 ? servers : ',
    '',
    SCENARIOS,
  ),
]
