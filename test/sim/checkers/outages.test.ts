import { describe, expect, test } from 'vitest'
import { EXCEPTIONS, type OutageException } from '../../../campaigns/workloads/outages/checkers/checker.js'
import { checkOutages, OUTAGE_CHECKERS } from '../../../campaigns/workloads/outages/checkers/index.js'
import { waitsRightly } from '../../../campaigns/workloads/outages/checkers/recovery.js'
import {
  type HostRole,
  OutageHistory,
  type OutageObservation,
  type OutageOperation,
  type OutageScope,
} from '../../../campaigns/workloads/outages/history.js'
import { type Ruling, rule } from '../../../campaigns/workloads/outages/oracle.js'

/** Observations of one process at one moment, or milliseconds that pass. A process is named by its host and a number. */
type Step = readonly [process: string, ...OutageObservation[]] | number

const LOGS: OutageScope = { servers: 3, size: 'servers', hasLogs: true }
const MEMORY: OutageScope = { ...LOGS, hasLogs: false }
const STAKEHOLDERS: OutageScope = { ...MEMORY, hasAllStakeholders: true }
const ANY_MAJORITY: OutageScope = { ...MEMORY, size: 'quorumMin' }
const UNSIZED: OutageScope = { ...MEMORY, size: 'none' }

function historyOf(scope: OutageScope, steps: readonly Step[]): OutageHistory {
  let atMs = 0
  const entries = steps.flatMap(step => {
    atMs += typeof step === 'number' ? step : 1
    if (typeof step === 'number') return []
    const [process, ...observations] = step
    return observations.map(observation => {
      const hasNoDisk = observation.type === 'start' && !scope.hasLogs
      return { ...observation, ...(hasNoDisk && { disk: undefined }), process, atMs }
    })
  })
  return new OutageHistory(scope, entries)
}

function start(process: string, { role = 'server' as HostRole, disk = process[0] } = {}): Step {
  return [process, { type: 'start', host: process[0], name: process[0], role, disk }]
}
const kill = (...processes: string[]): Step[] => processes.map(process => [process, { type: 'stop', how: 'killed' }])
const cut = (...processes: string[]): Step[] => [
  ...kill(...processes),
  ...processes.map((process): Step => ['sim', { type: 'power', host: process[0], isOn: false }]),
]
const sim = (type: 'calm' | 'deadline' | 'judged'): Step => ['sim', { type }]
const network = (isHealthy: boolean): Step => ['sim', { type: 'network', isHealthy }]
const hang = (disk: string): Step => ['sim', { type: 'disk', disk, state: 'hung' }]

const view = (id: number, processes: string, lineage = 'X'): Step[] =>
  processes.split(' ').map(process => {
    const voters = processes.split(' ').map(each => each[0])
    return [process, { type: 'view', lineage, id, voters, others: [] }]
  })

/** Each log's seat is the name of its host. */
function stored(
  id: number,
  processes: string,
  seats?: string,
  more: { formerSeats?: string[]; tag?: number; era?: number } = {},
): Step[] {
  const members = processes.split(' ').map(each => ({ name: each[0], incarnation: each, voter: true, seat: each[0] }))
  const agreed = { lineage: 'X', era: 0, id, tag: id, isProvisional: false, members, seats: seats?.split(''), ...more }
  return [
    ...view(id, processes),
    ...members.map(
      ({ incarnation }): Step => [
        incarnation,
        { type: 'store', as: 'view', view: agreed, incarnation },
        { type: 'synced', tag: agreed.tag },
      ],
    ),
  ]
}

const call = (call: number, op: OutageOperation): OutageObservation => ({ type: 'call', call, op })
const done = (n: number, op: OutageOperation): OutageObservation[] => [call(n, op), { type: 'return', call: n }]
const apply = (write: number): OutageObservation => ({ type: 'apply', write })
const copy = (...writes: number[]): OutageObservation => ({ type: 'copy', writes })
const read = (writes: number[], messages?: number[]): OutageObservation => ({ type: 'read', writes, messages })
const grant = (token: bigint): OutageObservation => ({ type: 'grant', token, call: 1, writes: [1] })
const RELEASE: OutageObservation = { type: 'release' }
const waits = (reason: string, ...members: string[]): OutageObservation => ({
  type: 'waiting',
  reason,
  members,
  remedy: 'act',
})

/** The servers are in view 1 with the map, and have the write 1. */
function founded(
  scope: OutageScope,
  seats: string | undefined = scope.size === 'servers' ? 'abcde'.slice(0, scope.servers) : undefined,
): Step[] {
  const processes = ['a1', 'b1', 'c1', 'd1', 'e1'].slice(0, scope.servers)
  return [
    ...processes.map(process => start(process)),
    ...(scope.hasLogs ? stored(1, processes.join(' '), seats || undefined) : view(1, processes.join(' '))),
    ...processes.map((process): Step => [process, copy(), apply(1)]),
    ['a1', ...done(1, 'write')],
    5_000,
  ]
}

/** After the faults, these processes do all their duties, and a joiner gets in. */
const recovers = (processes: string, meanwhile: Step[] = []): Step[] => [
  sim('calm'),
  start('j1', { role: 'joiner' }),
  ...meanwhile,
  ['j1', ...done(99, 'open')],
  ...processes
    .split(' ')
    .map(
      (process, i): Step => [process, ...done(100 + i, 'write'), ...done(110 + i, 'send'), ...done(120 + i, 'lock')],
    ),
  sim('deadline'),
  sim('judged'),
]
const stalls = (...meanwhile: Step[]): Step[] => [sim('calm'), ...meanwhile, 10_000, sim('deadline'), sim('judged')]

describe('the oracle', () => {
  const shrunk = (seats?: string): Step[] => [...kill('c1'), ...stored(2, 'a1 b1', seats), ...cut('a1'), start('c2')]
  const QUORUM_MIN: OutageScope = { ...LOGS, size: 'quorumMin' }
  const FIVE: OutageScope = { ...UNSIZED, servers: 5 }
  const leftBehind = [
    ...kill('c1'),
    ...view(2, 'a1 b1'),
    network(false),
    ...view(3, 'a1'),
    ...kill('a1'),
    network(true),
  ]
  const changing = [start('d1'), ...stored(2, 'a1 b1 d1', 'abd', { formerSeats: [...'abc'] })]

  test.for<[string, Ruling['demand'], OutageScope, Step[]]>([
    ['two seats of three, after the view has shrunk', 'continue', LOGS, shrunk('abc')],
    ['the same if the group has failed to hand out seats', 'continue', LOGS, shrunk()],
    ['the same without `servers`', 'wait', QUORUM_MIN, shrunk()],
    [
      'one seat, and an empty disk under a known name',
      'wait',
      LOGS,
      [...cut('a1', 'b1'), start('b2', { disk: 'new' })],
    ],
    ['one server', 'wait', LOGS, kill('a1', 'b1')],
    ['one hung disk', 'continue', LOGS, [hang('a')]],
    ['two hung disks', 'open', LOGS, [hang('a'), hang('b')]],
    ['majorities of both sides of a change', 'continue', LOGS, [...changing, ...cut('a1')]],
    ['a majority of only its new side', 'open', LOGS, [...changing, ...cut('a1', 'c1')]],
    ['a living quorum without logs', 'continue', MEMORY, cut('a1')],
    ['two rebooted hosts', 'continue', STAKEHOLDERS, [...kill('a1', 'b1'), start('a2'), start('b2')]],
    ['the same with one process', 'open', STAKEHOLDERS, [...kill('a1', 'b1'), start('a2')]],
    ['the same with `quorumMin`', 'continue', ANY_MAJORITY, [...kill('a1', 'b1'), start('a2')]],
    ['a rebooted host and a silent one', 'open', MEMORY, [...kill('a1'), ...cut('b1'), start('a2')]],
    ['a majority of new processes', 'wait', STAKEHOLDERS, [...cut('a1', 'b1', 'c1'), start('d1'), start('e1')]],
    ['that majority with `quorumMin`', 'continue', ANY_MAJORITY, [...cut('a1', 'b1', 'c1'), start('d1'), start('e1')]],
    [
      'only new processes',
      'continue',
      STAKEHOLDERS,
      [...cut('a1', 'b1', 'c1'), ...['d1', 'e1', 'f1'].map(each => start(each))],
    ],
    ['three of five killed at once', 'continue', FIVE, kill('a1', 'b1', 'c1')],
    ['the same behind a partition', 'open', FIVE, [network(false), ...kill('a1', 'b1', 'c1'), network(true)]],
    ['a survivor that has missed the last, smaller view', 'open', UNSIZED, leftBehind],
    ['the same with as many processes as its own view has', 'continue', UNSIZED, [...leftBehind, start('c2')]],
  ])('%s: %s', ([, demand, scope, steps]) => {
    expect(rule(historyOf(scope, [...founded(scope), ...steps])).demand).toBe(demand)
  })

  test('the first founding needs all servers', () => {
    const two = [start('a1'), start('b1')]
    expect(rule(historyOf(LOGS, two)).demand).toBe('wait')
    expect(rule(historyOf(LOGS, [...two, start('c1')])).demand).toBe('continue')
  })
})

const check = (scope: OutageScope, steps: Step[]) => checkOutages(historyOf(scope, [...founded(scope), ...steps]))
const alone = (...reports: OutageObservation[]): Step[] => [
  ...cut('b1', 'c1'),
  ...stalls(['a1', call(2, 'write'), ...reports]),
]
const reads = (process: string, ...observations: OutageObservation[]): Step[] => [
  sim('calm'),
  [process, ...observations],
]

/** b and c restart, and write in a lineage of their own. a then takes their map. */
const replaced = (whileApart: Step[], rivals = 'b2 c2', discards = [1]): Step[] => [
  ...kill('b1', 'c1'),
  start('b2'),
  start('c2'),
  ...whileApart,
  ...view(1, rivals, 'Y'),
  ['b2', copy(), apply(2), ...done(2, 'write')],
  network(true),
  ...view(2, 'b2 c2 a1', 'Y'),
  ...reads('a1', copy(2), { type: 'discarded', writes: discards }, read([2])),
]

test.for<[string, OutageScope, Step[]]>([
  ['a recovery', LOGS, [...cut('a1'), ...stored(2, 'b1 c1', 'abc'), ...recovers('b1 c1'), ['b1', read([1], [])]]],
  ['a wait with its reason', LOGS, alone(waits('seats', 'b', 'c'))],
  ['leases in turn', LOGS, [['a1', grant(1n), RELEASE], ['b1', grant(2n)], ...kill('b1'), ['c1', grant(3n)]]],
])('%s breaks nothing', ([, scope, steps]) => {
  expect(check(scope, steps).violations).toEqual([])
})

test.for<[string, boolean, Step[]]>([
  ['stalls without a majority', true, [...cut('b1', 'c1'), ...stalls()]],
  ['stalls with two hung disks', true, [hang('a'), hang('b'), ...stalls()]],
  ['stalls with a majority', false, [...cut('c1'), ...stalls()]],
  ['still stalls when the majority is back', false, [...cut('b1', 'c1'), ...stalls(), start('b2'), ...stalls()]],
  ['continues although it may wait', false, [hang('a'), hang('b'), ...recovers('c1')]],
])('a group that %s is spared the checks of liveness: %s', ([, isSpared, steps]) => {
  expect(waitsRightly(historyOf(LOGS, [...founded(LOGS), ...steps]))).toBe(isSpared)
})

const POSSIBLE_LOSS: OutageObservation = { type: 'warning', code: 'TUTTI_POSSIBLE_LOSS', text: '' }
const STALE: Step = ['b1', call(2, 'lock'), { type: 'grant', token: 1n, call: 2, writes: [] }, copy(1)]

/** a waits for a silent host, while a majority has begun anew. */
const besideNewGroup = (...reports: OutageObservation[]): Step[] => [
  ...kill('b1'),
  ...cut('c1'),
  ['a1', call(2, 'write'), ...reports],
  start('b2'),
  start('d1'),
  ...view(1, 'b2 d1', 'Y'),
  ['b2', copy()],
  ...recovers('b2 d1', [7_000]),
]

test('without logs, a member may wait for a silent host beside a new group, if it says so', () => {
  expect(check(MEMORY, besideNewGroup(waits('no-quorum', 'c'))).violations).toEqual([])
  expect(check(MEMORY, besideNewGroup()).violations).toMatchObject([{ checker: 'explained-wait' }])
})

describe('a member waits beside a majority that has restarted behind a partition', () => {
  const listens = (process: string, endpoint: string): Step => [process, { type: 'endpoint', endpoint }]
  const [old, moved] = [listens('c2', 'old'), listens('c2', 'new')]
  const told = [waits('no-quorum', 'c')]

  test.each<[string, Step[], OutageObservation[], string[]]>([
    ['rightly, if a host has left its address meanwhile', [old, moved], told, []],
    ['wrongly, if it does not say so', [old, moved], [], ['explained-wait']],
    ['wrongly, if the host has kept its address', [old], told, ['everyone-returns']],
    ['wrongly, if the host has left another address', [listens('c2', 'other'), moved], told, ['everyone-returns']],
    [
      'wrongly, if the host could answer first',
      [old, network(true), network(false), moved],
      told,
      ['everyone-returns'],
    ],
  ])('%s', (_, moves, reports, broken) => {
    const { violations } = check(MEMORY, [
      listens('c1', 'old'),
      network(false),
      ...kill('b1', 'c1'),
      ['a1', call(2, 'write'), ...reports],
      start('b2'),
      start('c2'),
      ...view(1, 'b2 c2', 'Y'),
      ['b2', copy()],
      ...moves,
      network(true),
      ...recovers('b2 c2', [7_000]),
    ])
    expect(violations.map(({ checker }) => checker)).toEqual(broken)
  })
})

test('a lone server may confirm a durable message only without seats', () => {
  const sends = (seats?: string): Step[] => [
    ...kill('b1', 'c1'),
    ...stored(2, 'a1', seats),
    ...stalls(['a1', ...done(2, 'send')]),
  ]
  expect(check({ ...LOGS, size: 'quorumMin' }, sends()).violations).toEqual([])
  expect(check(LOGS, sends('abc')).violations).toMatchObject([{ checker: 'restraint' }])
})

/** a waits for the silent b, and the restarted c founds a group of its own. */
const besideWaiting = (before: Step[]): Step[] => [
  ...cut('b1'),
  ...kill('c1'),
  ['a1', waits('no-quorum', 'b')],
  ...before,
  start('c2'),
  ...view(1, 'c2', 'Y'),
  network(true),
  ...reads('c2', read([])),
]

/** a asks for the lock or writes, and says nothing. The others pass the lock on until `agoMs` before the end. */
const queued = (op: Operation, agoMs: number, before: Step[] = []): Step[] => [
  // The oracle demands nothing of a group with one working disk.
  hang('b'),
  hang('c'),
  sim('calm'),
  ['a1', call(2, op)],
  10_000,
  sim('deadline'),
  ...before,
  ['b1', grant(1n), RELEASE],
  agoMs,
  sim('judged'),
]

test('a member that is queued for a lock which changes hands has nothing to report', () => {
  expect(check(LOGS, queued('lock', 990)).violations).toEqual([])
})

/** The restarted b founds a group with the map. It needs a second server, but a lacks c, which has ended in that way. */
const besideLighter = (end: (process: string) => Step[], ...more: Step[]): Step[] => [
  ...kill('b1'),
  ...end('c1'),
  start('b2'),
  ...view(1, 'b2', 'Y'),
  ['b2', copy(1)],
  ...more,
  ...stalls(),
]

test('a group need not continue while the servers that it lacks wait for a silent host', () => {
  expect(check(MEMORY, besideLighter(cut)).violations).toEqual([])
})

const BROKEN: [checker: string, what: string, OutageScope, Step[]][] = [
  ['current-holder', 'a stale map with logs', LOGS, [STALE]],
  ['current-holder', 'a stale map without logs', MEMORY, [STALE]],
  ['recovery', 'a group that stays stuck', LOGS, [...cut('a1'), ...stalls()]],
  ['recovery', 'a group that takes eleven seconds', MEMORY, recovers('a1 b1 c1', [11_000])],
  [
    'recovery',
    'a joiner that stays outside',
    MEMORY,
    recovers('a1 b1 c1').filter(step => typeof step === 'number' || step[0] !== 'j1'),
  ],
  ['recovery', 'servers that wait for a dead process on a host that answers', ANY_MAJORITY, besideLighter(kill)],
  ['recovery', 'enough servers beside one that waits for a silent host', MEMORY, besideLighter(cut, start('d1'))],
  [
    'everyone-returns',
    'a server whose turn at a moving lock never comes',
    MEMORY,
    recovers('b1 c1', [['a1', ...done(2, 'write'), call(3, 'lock')], 7_000, ['b1', grant(1n), RELEASE]]),
  ],
  ['everyone-returns', 'a server that never writes again', MEMORY, recovers('a1 b1')],
  [
    'everyone-returns',
    'a witness outside the view',
    MEMORY,
    [start('w1', { role: 'witness' }), ...recovers('a1 b1 c1')],
  ],
  [
    'seats-filled',
    'a new server without a seat',
    LOGS,
    [...cut('c1'), start('d1'), ...stored(2, 'a1 b1 d1', 'abc'), ...recovers('a1 b1 d1')],
  ],
  ['restraint', 'a write with one seat of three', LOGS, [...cut('b1', 'c1'), start('d1'), ...recovers('a1')]],
  ['explained-wait', 'a wait in silence', LOGS, alone()],
  [
    'explained-wait',
    'a report from before the last write',
    LOGS,
    [['a1', waits('seats', 'b')], ['a1', apply(7)], ...alone()],
  ],
  ['explained-wait', 'a silent wait for a lock that has stopped moving', LOGS, queued('lock', 1_010)],
  ['explained-wait', 'a silent wait for a lock that moves in a later view', LOGS, queued('lock', 0, view(2, 'b1 c1'))],
  ['explained-wait', 'the same in another lineage', LOGS, queued('lock', 0, view(1, 'b1 c1', 'Y'))],
  ['explained-wait', 'a silent write while the lock moves', LOGS, queued('write', 0)],
  ['explained-wait', 'a wrong reason', LOGS, alone(waits('multicast'))],
  ['explained-wait', 'a wrong name', LOGS, alone(waits('no-quorum', 'a'))],
  ['explained-wait', 'no name', LOGS, alone(waits('seats'))],
  [
    'one-chain',
    'two successors of a view',
    LOGS,
    [...stored(2, 'a1 b1', 'abc'), ...stored(2, 'c1', 'abc', { tag: 7 })],
  ],
  [
    'one-chain',
    'a write in a replaced era',
    LOGS,
    [...stored(2, 'b1 c1', 'abc', { era: 1 }), ['b1', ...done(2, 'write')], ['a1', ...done(3, 'write')]],
  ],
  [
    'no-lost-write',
    'a write lost with logs, even if all have died',
    LOGS,
    [...cut('a1', 'b1', 'c1'), start('a2'), ...reads('a2', read([]))],
  ],
  ['no-lost-write', 'a lost durable message', LOGS, [['a1', ...done(2, 'send')], ...reads('b1', read([1], []))]],
  ['no-lost-write', 'a second group beside a waiting holder on a healthy network', UNSIZED, besideWaiting([])],
  ['no-lost-write', 'a merge on a healthy network', MEMORY, replaced([])],
  ['no-lost-write', 'a merge without the event discarded', MEMORY, replaced([network(false)], 'b2 c2', [])],
  [
    'no-lost-write',
    'a reported loss in a group with all stakeholders',
    STAKEHOLDERS,
    replaced([['b2', POSSIBLE_LOSS]]),
  ],
  ['no-lost-write', 'a loss behind a partition in such a group', STAKEHOLDERS, replaced([network(false)])],
  ['no-lost-write', 'a possible loss reported by a holder', MEMORY, replaced([['a1', POSSIBLE_LOSS]])],
  [
    'no-lost-write',
    'a possible loss reported in another group',
    MEMORY,
    replaced([start('d1'), ['d1', POSSIBLE_LOSS], ...view(1, 'd1', 'Z')]),
  ],
  [
    'no-lost-write',
    'a write lost although a client has it',
    MEMORY,
    [
      start('d1', { role: 'client' }),
      ['d1', copy(1)],
      ...kill('a1', 'b1', 'c1'),
      start('a2'),
      ...view(1, 'a2', 'Y'),
      ...reads('a2', read([])),
    ],
  ],
  [
    'no-lost-write',
    'a write lost at a joiner without a merge',
    MEMORY,
    [start('d1'), ...view(2, 'a1 b1 c1 d1'), ...reads('d1', read([]))],
  ],
  ['no-lost-write', 'a lone server that replaces the map of three', UNSIZED, replaced([network(false)], 'b2')],
  [
    'one-holder',
    'two holders',
    LOGS,
    [
      ['a1', grant(1n)],
      ['b1', grant(2n)],
    ],
  ],
  [
    'one-holder',
    'two holders in two lineages with a stated size',
    MEMORY,
    [...view(1, 'c1', 'Y'), ['a1', grant(1n)], ['c1', grant(2n)]],
  ],
  [
    'rising-tokens',
    'a token that repeats',
    LOGS,
    [
      ['a1', grant(2n), RELEASE],
      ['b1', grant(2n)],
    ],
  ],
  ['no-errors', 'an error of a working disk', LOGS, [['a1', { type: 'error', code: 'ERR_TUTTI_LOG', message: '' }]]],
  [
    'no-errors',
    'a refused join',
    LOGS,
    [['a1', call(2, 'join'), { type: 'reject', call: 2, code: 'ERR_TUTTI_NAME', message: '' }]],
  ],
]

test.for(BROKEN)('%s catches %s', ([checker, , scope, steps]) => {
  expect([...new Set(check(scope, steps).violations.map(violation => violation.checker))]).toEqual([checker])
})

test('every checker has a broken history', () => {
  expect(new Set(BROKEN.map(([checker]) => checker))).toEqual(new Set(Object.keys(OUTAGE_CHECKERS)))
})

const EXCUSED: Record<OutageException, [OutageScope, Step[]]> = {
  'write lost with its last holder': [MEMORY, [...kill('a1', 'b1', 'c1'), start('a2'), ...reads('a2', read([]))]],
  'write lost after a report of a possible loss': [MEMORY, replaced([['b2', POSSIBLE_LOSS]])],
  'write lost to a group that wrote behind a partition': [MEMORY, replaced([network(false)])],
  'write kept by a member that waits for a silent host': [UNSIZED, besideWaiting([network(false)])],
  'lease in another lineage': [UNSIZED, [...view(1, 'c1', 'Y'), ['a1', grant(1n)], ['c1', grant(2n)]]],
  'lease of a paused process': [LOGS, [['a1', grant(1n), { type: 'pause', ms: 3_000 }], 2_000, ['b1', grant(2n)]]],
}

test.for(EXCEPTIONS)('the exception "%s" applies', exception => {
  const { violations, exceptions } = check(...EXCUSED[exception])
  expect(violations).toEqual([])
  expect(Object.keys(exceptions).filter(name => exceptions[name] > 0)).toEqual([`excused: ${exception}`])
})

test.for<[HostRole, string[]]>([
  ['server', []],
  ['client', ['no-lost-write']],
])('a loss behind a partition in a group with all stakeholders and one more %s', ([role, expected]) => {
  const { violations } = check(STAKEHOLDERS, replaced([start('d1', { role }), network(false)]))
  expect(violations.map(({ checker }) => checker)).toEqual(expected)
})

test.for<[string, Step[], string[]]>([
  ['dies with it', [], []],
  ['loses it again', [['a1', copy(), { type: 'discarded', writes: [1] }]], ['no-lost-write']],
])('a holder that has got a lost write back %s', ([, afterwards, expected]) => {
  const regained: Step[] = [100, ['a1', copy(), { type: 'discarded', writes: [1] }], 100, ['a1', copy(1)], 100]
  const end = [...kill('a1', 'b1', 'c1'), start('a2'), ...view(1, 'a2', 'Z'), ...reads('a2', read([]))]
  const { violations } = check(MEMORY, [...regained, ...afterwards, ...end])
  expect(violations.map(({ checker }) => checker)).toEqual(expected)
})

test.for<[string, Step[], string[]]>([
  ['behind a partition', [network(false)], []],
  ['on a healthy network', [], ['no-lost-write']],
])('a map that has won %s is judged although all die before a read', ([, whileApart, expected]) => {
  const merge = replaced(whileApart).slice(0, -2)
  const end = [...kill('a1', 'b2', 'c2'), start('a2'), ...view(1, 'a2', 'Z'), ...reads('a2', read([]))]
  const { violations } = check(MEMORY, [...merge, ['a1', copy(2), { type: 'discarded', writes: [1] }], ...end])
  expect(violations.map(({ checker }) => checker)).toEqual(expected)
})

test('restarted servers must not join a founder from behind a partition, and replace the map later', () => {
  const steps = replaced([network(false), start('d1'), ...view(1, 'd1', 'Y'), network(true), 5_000, ...kill('d1')])
  expect(check(MEMORY, steps).violations.map(({ checker }) => checker)).toEqual(['no-lost-write'])
})
