const SECOND_GROUPS = ['test/protocol/scenarios/second-groups.test.ts']
const CLIENTS = ['test/protocol/scenarios/separated-clients.test.ts']
const ADVICE = ['test/group/firewall-hint.test.ts']
const MEMBERSHIP = 'src/protocol/membership'

const mutant = (name, file, find, replace, tests) => ({ name: `newcomers: ${name}`, file, find, replace, tests })

/** Mistakes that leave a new member outside the running group, or without a word about the cause. */
export const newcomerMutants = [
  mutant(
    'only the coordinator answers',
    `${MEMBERSHIP}/membership.ts`,
    'if (claimed) this.#beacons.showView(',
    'if (false) this.#beacons.showView(',
    SECOND_GROUPS,
  ),
  mutant(
    'a member does not say that its group is established',
    `${MEMBERSHIP}/discovery/beacons.ts`,
    'refer: { address, port, established }',
    'refer: { address, port }',
    SECOND_GROUPS,
  ),
  mutant(
    'an invitation does not say that it is provisional',
    `${MEMBERSHIP}/discovery/admission.ts`,
    'padding, provisional,',
    'padding,',
    SECOND_GROUPS,
  ),
  mutant(
    'a held invitation is forgotten',
    `${MEMBERSHIP}/discovery/discovery.ts`,
    'this.#answer(held, nowMs)',
    '',
    SECOND_GROUPS,
  ),
  mutant(
    'many broken links count as none',
    `${MEMBERSHIP}/discovery/exclusions.ts`,
    'unreached.slice(0, UNREACHED_MAX)',
    'unreached.length <= UNREACHED_MAX ? unreached : []',
    CLIENTS,
  ),
  mutant('broken links count as a wrong MTU', 'src/protocol/engine/engine.ts', 'isStuck && reachesAll', 'isStuck', [
    'test/protocol/scenarios/exclusions.test.ts',
  ]),
  mutant(
    'broken links count as slow reading',
    'src/protocol/engine/engine.ts',
    '(delivery.hasUnread && reachesAll)',
    'delivery.hasUnread',
    CLIENTS,
  ),
  mutant(
    'a member waits for reports that cannot reach it',
    `${MEMBERSHIP}/failure/suspicion-reports.ts`,
    'rank !== proposer && !topology.isFollower(rank)',
    'false',
    ['test/compat/relays.test.ts'],
  ),
  mutant(
    'a host that was listed only briefly is reported',
    'src/group/network-advice.ts',
    '!silent.some(address => before.includes(address))',
    'silent.length === 0',
    ADVICE,
  ),
]
