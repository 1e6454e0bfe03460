import { expect, test } from 'vitest'
import { byTier } from '../../tier.js'

/**
 * A model of docs/internals/majority.md. Members 1 and 2 send one message each, and member 0 orders them. It explores
 * every interleaving of receipts and promises, and judges every way in which the view can end in each state: by any
 * ballot, with any leavers, and by any restart from logs. Crashes and lost packets are steps that never happen.
 * Acknowledgements arrive at once, which commits the most. Paxos chooses one of the ballots, so all must be right.
 */

type Fault =
  | 'commits below a majority'
  | 'counts members without seats'
  | 'ignores the former seats'
  | 'ignores the order run'
  | 'ignores earlier messages'
  | 'leaves the leavers out of the cut'
  | 'acknowledges after a promise'
  | 'stays on without seats'
  | 'confirms before the sync'

interface Setup {
  readonly members: number
  /** The seats, and the former ones during a change. A number beyond the members is an absent seat. */
  readonly seats: readonly (readonly number[])[]
}

/** The senders whose messages a member holds, as a bit mask, and the number of its order runs. */
interface Held {
  readonly data: number
  readonly runs: number
}

interface State {
  readonly order: readonly number[]
  readonly held: readonly Held[]
  /** What each member held at its first promise. Later promises report no less. */
  readonly promised: readonly (Held | null)[]
}

const SENDERS = [1, 2]
const hasData = ({ data }: Held, sender: number) => (data & sender) !== 0
const subsetsOf = (all: readonly number[]) =>
  all.reduce<number[][]>((sets, each) => sets.flatMap(set => [set, [...set, each]]), [[]])
const isMajorityOf = (seats: readonly number[], set: readonly number[], slack = 0) =>
  2 * (seats.filter(seat => set.includes(seat)).length + slack) > seats.length

function* steps({ order, held, promised }: State, fault?: Fault): Generator<State> {
  for (const [rank, own] of held.entries()) {
    if (promised[rank] === null) yield { order, held, promised: promised.with(rank, own) }
    else if (fault !== 'acknowledges after a promise') continue
    const receive = (more: Partial<Held>) => ({ order, held: held.with(rank, { ...own, ...more }), promised })
    if (own.runs < order.length) yield receive({ runs: own.runs + 1 })
    for (const sender of SENDERS.filter(sender => !hasData(own, sender))) {
      const data = own.data | sender
      if (rank > 0) yield receive({ data })
      else if (promised[0] === null) yield { ...receive({ data, runs: own.runs + 1 }), order: [...order, sender] }
    }
  }
}

/** The first violation, or null. */
function explore({ members, seats }: Setup, fault?: Fault): string | null {
  const ranks = [...Array(members).keys()]
  const isMajority = (set: readonly number[]) => seats.every(each => isMajorityOf(each, set))
  const majorities = subsetsOf(ranks).filter(isMajority)
  // An older joiner ends the seats. Half of the members are then a quorum if the senior is among them.
  const quorums =
    fault === 'stays on without seats'
      ? subsetsOf(ranks).filter(set => isMajorityOf(ranks, set, set.includes(0) ? 0.5 : 0))
      : majorities

  function commits(holders: readonly number[]) {
    if (fault === 'commits below a majority') return isMajorityOf(seats[0], holders, 1)
    if (fault === 'counts members without seats') return 2 * holders.length > seats[0].length
    return fault === 'ignores the former seats' ? isMajorityOf(seats[0], holders) : isMajority(holders)
  }

  /** The positions in the order that some member may have delivered. With 'all' they are a part of these. */
  function delivered({ order, held }: State, own: Held) {
    const isCommitted = (has: (each: Held) => boolean) => has(own) && commits(ranks.filter(rank => has(held[rank])))
    const isReady = (at: number) =>
      isCommitted(each => hasData(each, order[at])) &&
      (fault === 'ignores the order run' ? own.runs > at : isCommitted(({ runs }) => runs > at))
    return [...order.keys()].filter(at => isReady(at) && (fault === 'ignores earlier messages' || isReady(0)))
  }

  /** What the members that continue deliver: the placed messages within the cut, and then the others by rank. */
  function historyOf(order: readonly number[], promises: readonly Held[]) {
    const placed = order.slice(0, Math.max(0, ...promises.map(({ runs }) => runs)))
    return [...new Set([...placed, ...SENDERS])].filter(sender => promises.some(each => hasData(each, sender)))
  }

  function judge(state: State) {
    const { order, held, promised } = state
    const logs = held.map(own => delivered(state, own))
    for (const quorum of quorums.filter(set => set.every(rank => promised[rank] !== null)))
      for (const counted of fault === 'leaves the leavers out of the cut' ? subsetsOf(quorum).slice(1) : [quorum]) {
        const history = historyOf(
          order,
          counted.map(rank => promised[rank]!),
        )
        if (logs.flat().some(at => history[at] !== order[at])) return 'a view change loses or moves a delivered message'
      }
    // A restart forgets all packets, and continues the longest log of a majority.
    const isStored = (at: number) => isMajority(ranks.filter(rank => logs[rank].includes(at)))
    const confirmed = logs.flat().filter(at => fault === 'confirms before the sync' || isStored(at))
    const isLost = (at: number) => majorities.some(set => set.every(rank => !logs[rank].includes(at)))
    return confirmed.some(isLost) ? 'a restart loses a confirmed message' : null
  }

  const held = ranks.map(rank => ({ data: SENDERS.includes(rank) ? rank : 0, runs: 0 }))
  const stack: State[] = [{ order: [], held, promised: ranks.map(() => null) }]
  const seen = new Set<string>()
  const codeOf = (each: Held | null) => each && 4 * each.runs + each.data
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    const violation = judge(state)
    if (violation !== null) return violation
    for (const next of steps(state, fault)) {
      const key = `${next.order} ${next.held.map(codeOf)} ${next.promised.map(codeOf)}`
      if (!seen.has(key)) stack.push(next)
      seen.add(key)
    }
  }
  return null
}

const THREE = { members: 3, seats: [[0, 1, 2]] }
const GUEST = { members: 4, seats: [[0, 1, 3]] }
const GUEST_SEQUENCER = { members: 4, seats: [[1, 2, 3]] }
const CHANGE = {
  members: 4,
  seats: [
    [0, 1, 3],
    [0, 1, 2],
  ],
}
const SHRINKING = {
  members: 3,
  seats: [
    [0, 1],
    [0, 1, 2],
  ],
}
const FIVE = { members: 4, seats: [[0, 1, 2, 3, 4]] }
const SETUPS = byTier({ THREE, SHRINKING }, { THREE, SHRINKING, GUEST, GUEST_SEQUENCER, CHANGE, FIVE })

test.each(Object.entries(SETUPS))(
  'no message that is delivered or confirmed by the rules is lost: %s',
  { tags: 'slow' },
  (_, setup) => {
    expect(explore(setup)).toBeNull()
  },
)

test.each<[Fault, Setup]>([
  ['commits below a majority', THREE],
  ['counts members without seats', GUEST],
  ['ignores the order run', THREE],
  ['ignores earlier messages', GUEST],
  ['leaves the leavers out of the cut', THREE],
  ['acknowledges after a promise', THREE],
  ['stays on without seats', { members: 3, seats: [[0]] }],
])('a group that %s loses a delivered message', { tags: 'slow' }, (fault, setup) => {
  expect(explore(setup, fault)).toBe('a view change loses or moves a delivered message')
})

test('a restart from logs can lose a message that was delivered, so only a durable send promises more', () => {
  expect(explore(THREE, 'confirms before the sync')).toBe('a restart loses a confirmed message')
})

test('during a change either majority would do for a commit, because every ballot needs both', { tags: 'slow' }, () => {
  expect(explore(CHANGE, 'ignores the former seats')).toBeNull()
})
