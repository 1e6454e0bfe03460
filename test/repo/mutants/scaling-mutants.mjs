const mutant = (name, file, find, replace, test) => ({
  name: `scaling: ${name}`,
  file: `src/${file}.ts`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

const PLEDGES = 'membership/pledges'
const MODEL = 'membership/scaling-model'
const MOVES = 'protocol/recovery/seat-moves'

/** Edits that break what keeps locks and writes safe while servers stall, come and go. */
export const scalingMutants = [
  mutant(
    're-forms count against a beacon that states none',
    'membership/quorum/precedence',
    'a == null || b == null ? 0 : a - b',
    '(a ?? 0) - (b ?? 0)',
    'protocol/recovery/reforms',
  ),
  mutant(
    'servers pledge although they could exclude the holder',
    'membership/leases/pledges',
    ' && !isSeatMajority(view, servers.slice(1))',
    '',
    PLEDGES,
  ),
  mutant(
    'a server pledges before the view is on disk',
    'membership/view-watch',
    'act => effects.persistVote(0, null, act)',
    'act => act()',
    PLEDGES,
  ),
  mutant(
    'a holder relies on pledges after its vote',
    'membership/view-watch',
    ' || this.#agreement.vote !== undefined',
    '',
    PLEDGES,
  ),
  mutant('pledges last beyond the next view', 'membership/leases/pledges', ', nowMs + LEASE_MS)', ')', PLEDGES),
  mutant(
    'a restarted server forgets its pledge',
    'membership/leases/restart-delay',
    '[rank]) : this.#sinceMs',
    '[rank]) : -Infinity',
    PLEDGES,
  ),
  mutant(
    'a pledge counts from the start of the view',
    'membership/leases/restart-delay',
    ', this.#last.receivedAtMs[rank])',
    ')',
    PLEDGES,
  ),
  mutant(
    'a server promises a restart despite its pledge',
    'membership/restart/group-restart',
    'if (this.awaited(nowMs).length > 0) return',
    '',
    'membership/seat-rules',
  ),
  mutant(
    'a server begins a restart despite its pledge',
    'membership/restart/group-restart',
    ' || this.awaited(nowMs).length > 0',
    '',
    'membership/seat-rules',
  ),
  mutant(
    'a stalled holder relies on a timeout that the next view may lower',
    'membership/view-watch',
    'if (!this.#agreement.isClosing) return failureTimeoutMs',
    'if (true) return failureTimeoutMs',
    MOVES,
  ),
  mutant(
    'a lease outlasts its supporters in a view that lacks voters',
    'membership/leases/leadership',
    'hasSeats && !lacksVoters(view)',
    'hasSeats',
    MOVES,
  ),
  mutant(
    'quorumMin does not rise with the seats',
    'membership/quorum/seating',
    'Math.max(view.quorumMin, majorityOf(seats.length))',
    'view.quorumMin',
    MODEL,
  ),
  mutant(
    'quorumMin falls to the majority of the seats',
    'membership/quorum/seating',
    'Math.max(view.quorumMin, majorityOf(seats.length))',
    'majorityOf(seats.length)',
    MODEL,
  ),
  mutant(
    'a quorumMin above the majority waits for the seats',
    'membership/quorum/seating',
    ' || stated > majorityOf(servers!)',
    '',
    MODEL,
  ),
  mutant(
    'seats stay on a crowded host',
    'membership/quorum/seating',
    'load(spare) + 1 < load(crowded)',
    'false',
    MOVES,
  ),
  mutant(
    'a follower never learns who has accused it',
    'membership/failure/suspicion-reports',
    ', ...accusers]',
    ']',
    'protocol/scenarios/followers',
  ),
  mutant(
    'a member accepts a next view whose id does not rise',
    'wire/view-codec',
    'decision.next.id <= id',
    'decision.next.id < id',
    'wire/fuzz',
  ),
  mutant(
    'locks do not wait for the lease of a host with the only table',
    'services/replica/directory-locator',
    'areLong(awaited, HANDOVER_MS)',
    'areLong(awaited, 0 * HANDOVER_MS)',
    'recipes/absent-lock-table',
  ),
  mutant(
    'a claim that was won before a merge counts after it',
    'recipes/run-once',
    'if (hasWon && group.refreshingStates === undefined && ',
    'await group.refreshingStates; if (hasWon && winners.state.get(key) === id && ',
    'recipes/run-once-merge',
  ),
  mutant(
    'markers are pruned as soon as their horizon is noted',
    'integrations/postgresql/pruner',
    'AND at <= now() - interval',
    'AND at <= now() + interval',
    'system/real/postgresql',
  ),
]
