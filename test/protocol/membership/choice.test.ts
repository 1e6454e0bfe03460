import { describe, expect, test } from 'vitest'
import {
  choose,
  FOUNDING,
  JOINING,
  MEETING,
  type Meeting,
  noteMeeting,
  RESTARTING,
  STRANDED,
} from '../../../src/protocol/membership/choice.js'
import { PROVISIONAL_FORKS } from '../../../src/protocol/membership/quorum/precedence.js'
import { type SightingKind, Sightings } from '../../../src/protocol/membership/sightings.js'

const BOTH = [false, true]

/** Every combination of the values. */
const all = <const T extends Record<string, readonly unknown[]>>(values: T) =>
  Object.entries(values).reduce<object[]>(
    (rows, [key, each]) => rows.flatMap(row => each.map(value => ({ ...row, [key]: value }))),
    [{}],
  ) as { [Key in keyof T]: T[Key][number] }[]

function sighted(kind?: SightingKind, atMs = 0, lineage?: string): Sightings {
  const seen = new Sightings()
  if (kind !== undefined) seen.note(kind, atMs, { lineage })
  return seen
}

/** `expect` is too slow for millions of cases. */
function demand(holds: unknown, property: string, ...situations: unknown[]): void {
  if (!holds) throw new Error(`broken: ${property}: ${JSON.stringify(situations)}`)
}

/** The rules pass the check, and none of them can be left out. */
function enumerate<Rule extends readonly unknown[]>(
  title: string,
  rules: readonly Rule[],
  check: (rules: readonly Rule[]) => void,
): void {
  describe(title, () => {
    test('the rules have all properties', { tags: 'slow' }, () => expect(() => check(rules)).not.toThrow())
    for (const rule of rules)
      test(`one fails without "${rule[0]}: ${rule[1]}"`, () => {
        expect(() => check(rules.filter(each => each !== rule))).toThrow(/broken|the last rule/)
      })
  })
}

enumerate('founding', FOUNDING, rules => {
  const searchers = all({
    past: ['new', 'given up', 'excluded'],
    log: ['nothing', 'views', 'messages'],
    mayFound: BOTH,
    mayStartOver: BOTH,
    fromMs: [0],
  })
  for (const s of searchers) {
    const founds = (nowMs: number, seen = sighted()) => choose(rules, s, seen, nowMs).act === 'found'
    demand(!founds(s.past === 'new' ? 299 : 9_999), 'it listens first', s)
    demand(!founds(20_100, sighted('own pause', 20_000)), 'it listens again after a pause', s)
    if (s.past === 'excluded' && s.mayFound && s.log === 'nothing') {
      const seen = sighted('yielding group')
      demand(!founds(600, seen) && founds(700, seen), 'an heir listens, and then founds beside newcomers', s)
      const other = sighted('yielding group')
      other.note('better heir', 0)
      demand(!founds(700, other), 'but not beside a better heir', s)
      seen.note('prevailing group', 0)
      demand(!founds(700, seen), 'but not beside its own group', s)
    }
    demand(!founds(20_000, sighted('surplus')), 'a process that was one too many begins no second group', s)
    if (!founds(20_000)) continue
    demand(s.mayFound && s.log !== 'messages', 'only a server without logged messages founds', s)
    demand(s.past !== 'excluded' || s.mayStartOver, 'no former voter founds beside its group', s)
    const { untilMs } = choose(rules, s, sighted('better founder', 100), 100)
    demand(founds(untilMs!, sighted('better founder', 100)), 'a wait ends when it says', s)
  }
  // In the order of their incarnations. Only a new server's requests hold its juniors back.
  const empty = searchers.filter(({ log }) => log === 'nothing')
  const isNew = (s: (typeof empty)[number]) => s.past === 'new' && s.mayFound
  for (const { a, b, c } of all({ a: empty, b: empty, c: [undefined, ...empty] })) {
    const members = c ? [a, b, c] : [a, b]
    const founders = members.filter((s, i) => {
      const seen = sighted(members.slice(0, i).some(isNew) ? 'better founder' : undefined, 100)
      return choose(rules, s, seen, 300).act === 'found'
    })
    demand(founders.length === Number(members.some(isNew)), 'exactly one of the new servers founds', members)
  }
})

enumerate('an invitation', JOINING, rules => {
  const kinds = [undefined, 'group', 'own quorum', 'accepted invitation', 'prevailing group'] as const
  for (const s of all({
    into: ['x', 'y'],
    hasDiskFailed: BOTH,
    deafUntilMs: [0, 60_000],
    rejoinAtMs: [undefined, -5_000, 0],
    isHeir: BOTH,
    isProvisional: BOTH,
    kind: kinds,
  })) {
    const joins = (nowMs: number) => choose(rules, s, sighted(s.kind, 0, 'x'), nowMs).act === 'join'
    demand(joins(60_000) !== s.hasDiskFailed, 'only a failed disk keeps a member out for good', s)
    const isDeaf = s.deafUntilMs > 0 && s.kind !== 'group'
    const mayReturn = s.rejoinAtMs === 0 || (s.rejoinAtMs !== undefined && s.kind === 'own quorum')
    const isTaken = s.kind === 'accepted invitation' && s.into !== 'x'
    const mayBeWiped = s.isHeir && !(s.kind === 'prevailing group' && s.into === 'x')
    demand(
      joins(600) !== (s.hasDiskFailed || isDeaf || mayReturn || isTaken || mayBeWiped),
      'it joins unless it has a reason',
      s,
    )
    const seen = sighted('yielding group', 59_000, s.into)
    if (s.isHeir) demand(choose(rules, s, seen, 60_000).act === 'wait', 'an heir never joins known newcomers', s)
    if (!joins(600) || s.kind !== undefined) continue
    const surplus = choose(rules, s, sighted('surplus'), 60_000).act
    demand((surplus === 'wait') === s.isProvisional, 'one too many enters only a group that runs', s)
    const invited = sighted('invitation', 1_000)
    const actAt = (nowMs: number) => choose(rules, s, invited, nowMs).act
    demand((actAt(1_005) === 'wait') === s.isProvisional, 'an established group has time to answer', s)
    demand(actAt(1_020) === 'join', 'but no longer than a coordinator collects joiners', s)
    invited.note('better founder', 700)
    demand(actAt(1_005) === 'join', 'servers that have started together do not wait for each other', s)
    invited.note('established group', 1_010)
    demand((actAt(1_100) === 'wait') === s.isProvisional, 'nobody completes a provisional group beside it', s)
  }
})

enumerate('a restart', RESTARTING, rules => {
  for (const s of all({ hasSeats: BOTH, hasQuorum: BOTH, isPledged: BOTH })) {
    const restarts = (kind: SightingKind, nowMs: number) => choose(rules, s, sighted(kind), nowMs).act === 'restart'
    const isPossible = s.hasQuorum && !s.isPledged
    demand(!restarts('quorum', 625), 'none begins between two beacons of a running group', s)
    demand(restarts('quorum', 1_500) === isPossible, 'enough logs restart a silent group', s)
    demand(restarts('group', 625) === (isPossible && s.hasSeats), 'only seats overrule a view without a quorum', s)
  }
})

enumerate('a lost quorum', STRANDED, rules => {
  for (const s of all({
    isReady: BOTH,
    forkDelayMs: [0, Number.POSITIVE_INFINITY],
    isLogged: BOTH,
    isFullMember: BOTH,
    neverVotes: BOTH,
  })) {
    const act = (forMs: number, kind?: SightingKind) => choose(rules, { ...s, forMs }, sighted(kind), 0).act
    const mayFork = s.forkDelayMs === 0 && !s.neverVotes
    demand(act(1_999) === 'wait', 'a short outage changes nothing', s)
    demand(act(0, 'returned seat') === 'start over', 'a seat does not keep a restart waiting', s)
    demand((act(3_000) === 'found') === (s.isReady || mayFork), 'the newest survivor continues', s)
    demand((act(3_000, 'newer survivor') === 'found') === mayFork, 'no other survivor does', s)
    if (s.isLogged) demand(act(3_000, 'restarted peer') !== 'wait', 'a view and a log do not wait for each other', s)
    if (!s.isFullMember) demand(act(3_000) !== 'wait', 'a joiner looks for another group', s)
    else if (!s.neverVotes) demand(act(3_000) !== 'start over', 'a voter keeps its vote', s)
  }
})

const SIDES = all({
  log: ['none', 'empty', 'messages'],
  origin: ['x', 'y'],
  forks: [0, 1, PROVISIONAL_FORKS],
  weight: [0, 1, 2],
  quorumMin: [1, 2],
  hasQuorum: BOTH,
})
  .filter(({ log, weight, forks }) => log === 'none' || (weight === 0 && forks !== 1))
  .filter(({ log, weight, forks }) => forks !== PROVISIONAL_FORKS || (log !== 'messages' && weight === 0))
type Side = (typeof SIDES)[number]

const isProvisional = ({ forks }: Side) => forks === PROVISIONAL_FORKS
const confirms = ({ weight, quorumMin }: Side) => weight > 0 && quorumMin > 1
const isWeighed = ({ log }: Side) => log === 'none'

function claimOf(side: Side, lineage: string) {
  const substance = side.log === 'none' ? { weight: side.weight, confirms: confirms(side) } : { logged: true }
  return { lineage, origin: side.origin, forks: side.forks, substance }
}

/** The coordinator of `a` hears `b`. @param lineages  one letter for each */
const meeting = (a: Side, b: Side, [ours, theirs]: string): Meeting => ({
  beacon: {
    canDecide: b.hasQuorum,
    hasHistory: b.log === 'messages',
    view: 5,
    survivor: b.hasQuorum || b.log !== 'none' ? undefined : {},
  },
  theirs: claimOf(b, theirs),
  view: { lineage: ours, origin: a.origin, id: 5, logged: a.log !== 'none', quorumMin: a.quorumMin },
  era: undefined,
  isProvisional: isProvisional(a),
  hasHistory: a.log === 'messages',
  hasQuorum: a.hasQuorum,
  areMissingDead: false,
  isCoordinator: () => true,
  holdsState: () => false,
  ours: () => claimOf(a, ours),
})

/** A group keeps logs from its origin on, or never. */
const canMeet = (a: Side, b: Side) => a.origin !== b.origin || (a.log === 'none') === (b.log === 'none')
const PAIRS = all({ a: SIDES, b: SIDES }).filter(({ a, b }) => canMeet(a, b))
type MeetingRules = readonly (typeof MEETING)[number][]

function checkPair(rules: MeetingRules, a: Side, b: Side, ab: string, ba: string): void {
  const own = choose(rules, meeting(a, b, ab), sighted(), 0)
  const other = choose(rules, meeting(b, a, ba), sighted(), 0)
  const must = (holds: boolean, property: string) => demand(holds, property, a, b, own, other)
  const yields = own.act !== 'wait'
  const lead = isWeighed(a) && isWeighed(b) ? a.weight - b.weight : 0
  const isBound = a.log === 'messages' && a.origin !== b.origin
  must(!yields || other.act === 'wait', 'no two yield to each other')
  must(own.act !== 'join' || b.hasQuorum, 'nobody joins a lineage that cannot admit it')
  if (isBound) must(!yields, 'logged messages are never given up')
  if (isProvisional(a) && lead < 0) must(yields, 'restarted servers do not replace the state')
  if (!b.hasQuorum) return
  if (a.hasQuorum) {
    const isReported = [own, other].some(({ reason }) => reason === 'conflict')
    must(yields || other.act !== 'wait' || isReported, 'somebody acts')
  } else if (lead > 0) {
    must(!yields, 'a survivor keeps the heavier state')
    const follows = choose(rules, meeting(a, b, ab), sighted('voter elsewhere'), 0).act === 'join'
    must(follows === confirms(b), 'it follows a voter that has lost a merge')
  } else if (isProvisional(b) && !isProvisional(a)) must(!yields, 'no second group forms beside a silent voter')
  else must(yields || isBound || losesQuorumMin, 'a member without a quorum joins one that has it')
}

/** What a member chooses after six seconds of beacons of its own lineage. */
function afterBeacons(rules: MeetingRules, own: Partial<Meeting>, beacon: Meeting['beacon']) {
  const side = SIDES.find(({ log, hasQuorum }) => log === 'messages' && hasQuorum)!
  const s = { ...meeting(side, side, 'aa'), ...own, beacon: { canDecide: true, ...beacon } }
  const seen = sighted()
  noteMeeting(s, seen, 0)
  demand(choose(rules, s, seen, 0).act === 'wait', 'one late beacon changes nothing', s)
  for (let nowMs = 500; nowMs <= 6_000; nowMs += 500) noteMeeting(s, seen, nowMs)
  return choose(rules, s, seen, 6_000)
}

enumerate('two lineages', MEETING, rules => {
  for (const { hasQuorum, view } of all({ hasQuorum: BOTH, view: [4, 5, 6] })) {
    const { act } = afterBeacons(rules, { hasQuorum }, { view })
    demand(act === (!hasQuorum && view > 5 ? 'start over' : 'wait'), 'only a member that is left behind rejoins', view)
  }
  demand(afterBeacons(rules, { era: 2 }, { era: 1 }).act === 'stop', 'the later of two eras stops')
  demand(afterBeacons(rules, { era: 1 }, { era: 2 }).reason === 'rival', 'the earlier one reports it')
  for (const { a, b } of PAIRS) {
    checkPair(rules, a, b, 'ab', 'ba')
    checkPair(rules, a, b, 'ba', 'ab')
  }
})

test('of three lineages, all yield only if they compare by different rows of the precedence', () => {
  const sides = SIDES.filter(({ hasQuorum }) => hasQuorum)
  const winners = (lineages: string) => {
    const yields = (a: Side, b: Side) =>
      canMeet(a, b) && choose(MEETING, meeting(a, b, lineages), sighted(), 0).act !== 'wait'
    return new Map(sides.map(a => [a, new Set(sides.filter(b => yields(a, b)))]))
  }
  const causeOf = (three: Side[]) => {
    if (new Set(three.map(({ log }) => log)).size > 1) return 'mixed logs'
    const hasFork = three.some(a => three.some(b => a.origin === b.origin && a.forks < b.forks && a.weight < b.weight))
    return hasFork ? 'a heavier fork' : JSON.stringify(three)
  }
  const causes = new Set<string>()
  for (const circle of [
    ['ab', 'bc', 'ca'],
    ['ac', 'cb', 'ba'],
  ]) {
    const [first, second, third] = circle.map(winners)
    for (const a of sides)
      for (const b of first.get(a)!)
        for (const c of second.get(b)!) if (third.get(c)!.has(a)) causes.add(causeOf([a, b, c]))
  }
  expect([...causes].sort()).toEqual(['a heavier fork', 'mixed logs'])
})
