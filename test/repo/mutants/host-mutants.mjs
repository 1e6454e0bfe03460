const MOVES = ['test/group/address-changes.test.ts']
const DEAF = ['test/protocol/scenarios/deaf-members.test.ts']
const INSTALLED = 'src/protocol/membership/installed-view.ts'
const REPORTS = 'src/protocol/membership/failure/suspicion-reports.ts'

const mutant = (name, tests, file, find, replace) => ({ name: `hosts: ${name}`, file, find, replace, tests })

/** Mistakes with new addresses, deaf members and refused ports. */
export const hostMutants = [
  mutant('follows a member that has not moved', MOVES, INSTALLED, 'this.detector.isUnresponsive(rank, nowMs)', 'true'),
  mutant('tells the old endpoint', MOVES, 'src/protocol/engine/direct-streams.ts', 'stream.redirect(endpoint)', '{}'),
  mutant('counts a deaf member', DEAF, REPORTS, ' && !this.#needsDeaf', ''),
  mutant('accuses a deaf member that it needs', DEAF, REPORTS, 'this.#needsDeaf ? unreachable : all', 'all'),
  mutant('continues without a deaf member', DEAF, INSTALLED, 'this.#suspicions.hearsQuorum', 'this.hasQuorum'),
  mutant(
    'ends a lease at a refused port',
    ['test/protocol/membership/leases.test.ts'],
    'src/protocol/membership/leases/leases.ts',
    '!graceful.includes(rank)',
    '!graceful.includes(rank) && !this.#context.detector.isDead(rank)',
  ),
]
