import { describe, expect, test } from 'vitest'
import { judge } from '../../../campaigns/cluster/checker.js'
import { FOUNDING_CHECKERS, type Search } from '../../../campaigns/cluster/founding-auditor.js'
import { POD_CHECKERS, SORTED_OUT_MS, TURN_MS } from '../../../campaigns/workloads/pods/checkers.js'
import type { JudgedPods } from '../../../campaigns/workloads/pods/history.js'

describe('no-second-group', () => {
  const broken = (search: Partial<Search>) =>
    judge(FOUNDING_CHECKERS, [
      { process: 'd', fromMs: 1_000, untilMs: 1_300, hasFoundGroup: false, reached: [], ...search },
    ]).violations.length > 0
  const reached = (sinceMs: number, isPrompt = false) => [{ process: 'a', sinceMs, isPrompt }]

  test('finds a founder that could reach a member throughout its search', () => {
    expect(broken({ reached: reached(1_000) })).toBe(true)
  })

  test('finds a joiner that has completed a new group, although a member could answer at once', () => {
    expect(broken({ untilMs: 1_025, reached: reached(1_000, true) })).toBe(true)
  })

  test.each<[string, Partial<Search>]>([
    ['a founder that reaches nobody', {}],
    ['a joiner of the running group', { hasFoundGroup: true, reached: reached(1_000, true) }],
    ['a member that became reachable late in the search', { reached: reached(1_010, true) }],
    ['a short search on a lossy link', { untilMs: 1_025, reached: reached(1_000) }],
  ])('accepts %s', (_, search) => expect(broken(search)).toBe(false))
})

describe('the checkers of pods', () => {
  const LATE_MS = SORTED_OUT_MS + 1_000
  const cutFrom = new Map([
    ['p', ['q']],
    ['q', ['p']],
  ])
  const good: JudgedPods = {
    writes: [{ process: 'p', atMs: LATE_MS, key: 'tea' }],
    endsMs: [],
    exclusions: [{ process: 'q', atMs: 4_000, reason: 'silent' }],
    waits: [{ process: 'q', atMs: 6_000, reason: 'network', members: ['p'] }],
    resumptions: [],
    serverFailures: [],
    cuts: [{ fromMs: 0, untilMs: LATE_MS + 9_000, isRelayed: false, cutFrom }],
    hasLogs: false,
    lossesMs: [],
    copies: new Map([['p', new Set(['tea'])]]),
  }
  const empty = new Map([['p', new Set<string>()]])
  const excluded = (reason, atMs = 8_000) => ({ exclusions: [{ process: 'q', atMs, reason }] })
  const told = (reason, ...members: string[]) => ({ waits: [{ process: 'q', atMs: 6_000, reason, members }] })
  const displaced = (process: string, afterMs: number) => ({
    exclusions: [...good.exclusions, { process, atMs: 4_000 + afterMs, reason: 'silent' as const }],
  })
  const entering = { process: 'q', atMs: 4_100 + TURN_MS, reason: 'view-change' as const, members: [] }
  const writesOf = (process: string, ...timesMs: number[]) => timesMs.map(atMs => ({ process, atMs, key: 'tea' }))
  /** `p` writes throughout, and `q` at these times. */
  const relayed = (...timesMs: number[]) => ({
    cuts: [{ fromMs: 1_000, untilMs: 8_000, isRelayed: true, cutFrom }],
    writes: [...writesOf('p', 500, 2_000, 4_000, 6_000), ...writesOf('q', ...timesMs)],
    exclusions: [],
  })

  test.each<[string, Partial<JudgedPods>, ...string[]]>([
    ['a good history', {}],
    ['a lost write', { copies: empty }, 'no-lost-write'],
    ['a reported loss', { copies: empty, lossesMs: [LATE_MS] }],
    ['a loss after the report', { copies: empty, lossesMs: [LATE_MS - 1] }, 'no-lost-write'],
    ['a reported loss with logs', { copies: empty, lossesMs: [LATE_MS], hasLogs: true }, 'no-lost-write'],
    ['the end of all pods', { copies: empty, endsMs: [LATE_MS] }],
    ['a client that is called slow', excluded('slow'), 'true-reason'],
    ['a pause', { ...excluded('paused'), resumptions: [{ process: 'q', atMs: 7_000 }] }],
    ['an old pause', { ...excluded('paused'), resumptions: [{ process: 'q', atMs: 1_000 }] }, 'true-reason'],
    ["another's pause", { ...excluded('paused'), resumptions: [{ process: 'p', atMs: 7_000 }] }, 'true-reason'],
    ['an outage', { ...excluded('outage'), serverFailures: [{ process: 'a', atMs: 1_000 }] }],
    ['an outage that never was', excluded('outage'), 'true-reason'],
    ['a silent wait', { waits: [] }, 'cut-named'],
    ['a wait for another reason', told('view-change', 'p'), 'cut-named'],
    ['a working link that is called broken', told('network', 'p', 'a'), 'cut-named'],
    ['endless exclusions', excluded('silent', LATE_MS), 'cut-settles'],
    ['a turn', displaced('p', TURN_MS)],
    ['a client that enters in its turn', { ...displaced('p', TURN_MS), waits: [...good.waits, entering] }],
    ['a client that waits for a view change without a turn', { waits: [...good.waits, entering] }, 'cut-named'],
    ['an early turn', displaced('p', TURN_MS - 1), 'cut-settles'],
    ['a turn that displaces another member', displaced('r', TURN_MS), 'cut-settles'],
    ['a turn despite two links', { ...displaced('p', TURN_MS), ...told('network', 'p', 'p') }, 'cut-settles'],
    ['relayed clients that keep writing', relayed(500, 2_000, 4_000, 6_000)],
    ['a relayed client that joins late', relayed(6_000)],
    ['a relayed client that is told of its link', relayed(), 'cut-named'],
    ['a relayed client that pauses when the links break', relayed(500, 4_500, 6_000), 'cut-named'],
    ['a relayed client that stops writing', relayed(500, 2_000, 4_000), 'cut-named'],
    ['an exclusion of a relayed client', { ...relayed(6_000), ...excluded('silent', 2_000) }, 'cut-settles'],
    ['a group without a working client', { writes: [] }, 'cut-named', 'cut-settles'],
  ])('judge %s', (_, changes, ...checkers) => {
    expect(judge(POD_CHECKERS, { ...good, ...changes }).violations.map(({ checker }) => checker)).toEqual(checkers)
  })
})
