import { describe, expect, test } from 'vitest'
import { ballotOf, NO_BALLOT } from '../../../src/protocol/paxos/ballot.js'
import { Proposer } from '../../../src/protocol/paxos/proposer.js'
import { electorateOfVoters } from '../../../src/protocol/paxos/quorum.js'

/**
 * The rules for a proposer in "Paxos Made Simple", 2.2, and for the priest who begins a ballot in "The Part-Time
 * Parliament", 2.3.
 */

const VOTERS = [7, 2, 9, 4, 5]
const STRANGER = 1
const OWN = ballotOf(9, 0)
const voted = <V>(round: number, value: V) => ({ ballot: ballotOf(round, 0), value })

function promisedBy(...ids: number[]): Proposer<string> {
  const proposer = new Proposer<string>(OWN, electorateOfVoters(VOTERS))
  for (const id of ids) proposer.onPromise(id, null)
  return proposer
}

describe('prepare', () => {
  test('a proposer proposes no value before a quorum has promised', () => {
    const proposer = promisedBy(7, 9)
    expect(proposer.isPromised).toBe(false)
    expect(() => proposer.propose('red')).toThrow('invariant')
    expect(proposer.proposed).toBe(null)
    proposer.onPromise(5, null)
    expect(proposer.isPromised).toBe(true)
    proposer.propose('red')
    expect(proposer.proposed).toBe('red')
  })

  test('a repeated promise counts once', () => {
    expect(promisedBy(7, 9, 9, 7, 9).isPromised).toBe(false)
  })

  test('promises and votes of a process that is not a voter do not count', () => {
    const proposer = promisedBy(7, 9)
    proposer.onPromise(STRANGER, voted(3, 'blue'))
    expect(proposer.isPromised).toBe(false)
    expect(proposer.bound).toBe(null)
  })

  test('if the number of voters is even, half of them are enough if the most senior one is among them', () => {
    const promisedOf = (...ids: number[]) => {
      const proposer = new Proposer<string>(OWN, electorateOfVoters([7, 2]))
      for (const id of ids) proposer.onPromise(id, null)
      return proposer.isPromised
    }
    expect(promisedOf(7)).toBe(true)
    expect(promisedOf(2)).toBe(false)
    expect(promisedOf(2, 7)).toBe(true)
  })
})

describe('the value', () => {
  test('P2c, a: is free if none of the quorum has voted', () => {
    const proposer = promisedBy(7, 9, 5)
    expect(proposer.bound).toBe(null)
    proposer.propose('anything')
    expect(proposer.proposed).toBe('anything')
  })

  test('P2c, b: is that of the latest vote among the quorum, for any order of the promises', () => {
    const told = [
      [7, voted(2, 'red')],
      [9, voted(4, 'blue')],
      [5, null],
      [2, voted(3, 'red')],
    ] as const
    for (let first = 0; first < told.length; first++) {
      const proposer = new Proposer<string>(OWN, electorateOfVoters(VOTERS))
      for (const [id, vote] of [...told.slice(first), ...told.slice(0, first)]) proposer.onPromise(id, vote)
      expect(proposer.bound).toBe('blue')
      expect(() => proposer.propose('red')).toThrow('invariant')
      expect(() => proposer.propose('green')).toThrow('invariant')
      proposer.propose('blue')
      expect(proposer.proposed).toBe('blue')
    }
  })

  test('P2c, b: must be that of a single vote among the quorum, even if that vote cannot have decided', () => {
    const proposer = promisedBy(7, 9)
    proposer.onPromise(5, voted(1, 'red'))
    expect(proposer.bound).toBe('red')
  })

  test('of one ballot that was decoded twice is the first object', () => {
    const [one, other] = [{ colour: 'red' }, { colour: 'red' }]
    const proposer = new Proposer<{ colour: string }>(OWN, electorateOfVoters(VOTERS))
    proposer.onPromise(7, voted(3, one))
    proposer.onPromise(2, voted(3, other))
    proposer.onPromise(9, null)
    expect(proposer.bound).toBe(one)
    expect(() => proposer.propose(other)).toThrow('invariant')
    proposer.propose(one)
  })

  test('in five ballots like those of "The Part-Time Parliament", 2.1, is that of the latest earlier vote', () => {
    const boundOf = (round: number, told: [number, ReturnType<typeof voted<string>> | null][]) => {
      const proposer = new Proposer<string>(ballotOf(round, 0), electorateOfVoters(VOTERS))
      for (const [id, vote] of told) proposer.onPromise(id, vote)
      expect(proposer.isPromised).toBe(true)
      return proposer.bound
    }
    // In ballot 2, with value red, only voter 4 votes. The four voters that promise ballot 5 have not voted, so its
    // value is free: blue. Only voter 9 votes.
    expect(
      boundOf(
        5,
        [7, 2, 9, 5].map(id => [id, null]),
      ),
    ).toBe(null)
    // Ballot 14 has promises of 2, 4 and 5, and so the vote of ballot 2. Voters 2 and 5 vote.
    const of14 = boundOf(14, [
      [2, null],
      [4, voted(2, 'red')],
      [5, null],
    ])
    expect(of14).toBe('red')
    // Ballot 27 has promises of 7, 9 and 4, and so the votes of ballots 2 and 5. Voters 7, 9 and 4 vote: blue is
    // chosen.
    const of27 = boundOf(27, [
      [7, null],
      [9, voted(5, 'blue')],
      [4, voted(2, 'red')],
    ])
    expect(of27).toBe('blue')
    // Ballot 29 has promises of 2, 9 and 4, and so the votes of ballots 14 and 27.
    const of29 = boundOf(29, [
      [2, voted(14, 'red')],
      [9, voted(27, 'blue')],
      [4, voted(27, 'blue')],
    ])
    expect(of29).toBe('blue')
  })

  test('B1: a ballot has one value', () => {
    const proposer = promisedBy(7, 9, 5)
    proposer.propose('red')
    expect(() => proposer.propose('blue')).toThrow('invariant')
    proposer.propose('red')
    expect(proposer.proposed).toBe('red')
  })

  test('stays the same once it is proposed: later promises do not change it', () => {
    const proposer = promisedBy(7, 9, 5)
    proposer.propose('red')
    // Voter 2 may have voted in a ballot that the quorum has ended. Voter 4 may have voted in this very ballot before
    // the second request.
    proposer.onPromise(2, voted(4, 'blue'))
    proposer.onPromise(4, { ballot: OWN, value: 'red, decoded anew' })
    expect(proposer.bound).toBe(null)
    proposer.propose('red')
    expect(proposer.proposed).toBe('red')
  })
})

describe('accept', () => {
  test('the value is chosen once a quorum has accepted it, and stays chosen', () => {
    const proposer = promisedBy(7, 9, 5)
    proposer.propose('red')
    proposer.onAccepted(7)
    proposer.onAccepted(9)
    expect(proposer.isChosen).toBe(false)
    proposer.onAccepted(5)
    expect(proposer.isChosen).toBe(true)
    proposer.onAccepted(2)
    proposer.onPromise(4, null)
    expect(proposer.isChosen).toBe(true)
    expect(proposer.proposed).toBe('red')
  })

  test('the voters that accept can be others than those that promised', () => {
    const proposer = promisedBy(7, 9, 5)
    proposer.propose('red')
    for (const id of [5, 2, 4]) proposer.onAccepted(id)
    expect(proposer.isChosen).toBe(true)
  })

  test('a vote counts once, only from a voter, and not before there is a proposal', () => {
    const proposer = promisedBy(7, 9, 5)
    for (const id of [7, 2, 9, 4, 5]) proposer.onAccepted(id)
    proposer.propose('red')
    expect(proposer.isChosen).toBe(false)
    for (const id of [7, 9, STRANGER, 9, 7]) proposer.onAccepted(id)
    expect(proposer.isChosen).toBe(false)
  })

  test('a promise is not a vote', () => {
    const proposer = promisedBy(...VOTERS)
    proposer.propose('red')
    expect(proposer.isChosen).toBe(false)
  })
})

test('without voters no ballot is promised and no value chosen', () => {
  const proposer = new Proposer<string>(OWN, electorateOfVoters([]))
  proposer.onPromise(7, null)
  expect(proposer.isPromised).toBe(false)
  expect(proposer.isChosen).toBe(false)
})

test('a ballot has a number, and a voter one vote', () => {
  expect(() => new Proposer(NO_BALLOT, electorateOfVoters(VOTERS))).toThrow('invariant')
  expect(() => new Proposer(OWN, electorateOfVoters([7, 2, 7]))).toThrow('invariant')
})
