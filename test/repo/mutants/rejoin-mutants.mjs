const tests = ['test/protocol/membership/exclusions.test.ts', 'test/protocol/scenarios/rejoin-delay.test.ts']
const DISCOVERY = 'src/protocol/membership/discovery/discovery.ts'
const EXCLUSIONS = 'src/protocol/membership/discovery/exclusions.ts'
const MEMBERSHIP = 'src/protocol/membership/membership.ts'

const mutant = (name, file, find, replace) => ({ name: `rejoining: ${name}`, file, find, replace, tests })

/** Mistakes in the delay before an excluded member rejoins. */
export const rejoinMutants = [
  mutant('remembers a stall for a minute', EXCLUSIONS, '> STEADY_BEFORE_STALL_MS', '> STEADY_MS'),
  mutant('ignores how long the group has waited', EXCLUSIONS, 'stayMs - stallCostMs', 'stayMs'),
  mutant('blames every exclusion on a stall', MEMBERSHIP, 'this.pauses.areToBlame(timeoutMs, nowMs)', 'true'),
  mutant('stays out of a group without a quorum', DISCOVERY, 'canDecide && !this.#isVoteNeeded', '!this.#isVoteNeeded'),
  mutant('stays out of a minority', DISCOVERY, ' || (substance?.voters ?? quorumMin) < quorumMin', ''),
  mutant('stays out of a provisional group', DISCOVERY, 'return forks === PROVISIONAL_FORKS || ', 'return '),
  mutant('stays out of a new lineage', DISCOVERY, 'this.#options.exclusions.endDelay(nowMs)', ''),
  mutant('lets newcomers start empty', DISCOVERY, '{\n    this.#reviewRejoinDelay(nowMs)', '{'),
  mutant('hurries a client into a minority', DISCOVERY, "if (profile.role === 'non-voter') return false", ''),
  mutant('heeds a stray process', DISCOVERY, " || this.#seen.has('working group', nowMs)", ''),
]
