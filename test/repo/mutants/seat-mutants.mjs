const mutant = (name, file, find, replace, test) => ({
  name: `seats: ${name}`,
  file: `src/${file}`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

const SCENARIOS = 'protocol/recovery/seats'
const MOVES = 'protocol/recovery/seat-moves'
const LINKS = 'protocol/recovery/broken-links'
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
  mutant(
    'a restart continues the tokens of its log',
    'protocol/membership/restart/restart-rules.ts',
    'token - founder.index',
    'token * 0',
    MOVES,
  ),
  mutant(
    'a newcomer counts for a lease before the others do',
    'protocol/membership/leases/leadership.ts',
    'Math.max(...this.#tenures.map(tenure => tenure.sinceMs))',
    'NEVER',
    MOVES,
  ),
  mutant(
    'a joiner skips the probation of a group that has just restarted',
    'protocol/membership/leases/leadership.ts',
    'Math.min(nowMs - this.#probationFromMs, PROBATION_MS)',
    'PROBATION_MS',
    MOVES,
  ),
  mutant(
    'a group that grows waits for the majority of its new size',
    'protocol/membership/quorum/seating.ts',
    'Math.min(stated, Math.max(view.quorumMin, majorityOf(seats.length)))',
    'stated',
    'protocol/membership/scaling-model',
  ),
  mutant(
    'leavers take the majority of the seats along',
    'protocol/membership/agreement/next-view.ts',
    'lacksSeats(handover.next) ? without : handover',
    'without',
    MOVES,
  ),
  mutant(
    'leavers do not wait for a spare that is receiving the log',
    'protocol/membership/quorum/seating.ts',
    "{ ...peer, state: 'held' }",
    'peer',
    MOVES,
  ),
  mutant(
    'returning servers flood a running group with announcements',
    'protocol/membership/restart/group-restart.ts',
    "Math.max(atMs, this.#options.sightings.untilMs('quorum'))",
    'atMs',
    MOVES,
  ),
  mutant(
    'a joiner is admitted over a broken link',
    'protocol/membership/discovery/admission.ts',
    'unreached.length > 0 && !lacksVoters(view)',
    'false',
    LINKS,
  ),
  mutant(
    'a broken link keeps a needed voter out',
    'protocol/membership/discovery/admission.ts',
    'unreached.length > 0 && !lacksVoters(view)',
    'unreached.length > 0',
    LINKS,
  ),
]
