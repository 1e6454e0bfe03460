// A model of leases during competing ballots, from the real acceptors and leases. The next view may grant a lock again
// HANDOVER_MS after the decision, so a lease that lasts longer would give that lock two holders.

import { expect, test } from 'vitest'
import { LeaseExtensions } from '../../../src/protocol/membership/leases/extensions.js'
import { Leadership, lendableMs, unknownLeases } from '../../../src/protocol/membership/leases/leadership.js'
import { Acceptor } from '../../../src/protocol/paxos/acceptor.js'
import { electorateOfVoters } from '../../../src/protocol/paxos/quorum.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { HANDOVER_MS, LEASE_MS } from '../../../src/wire/timing.js'
import { byTier } from '../../tier.js'
import { viewOf } from './views.js'

const STEP_MS = 50
const NEVER = Number.NEGATIVE_INFINITY

/** Voters, a client in the core and a follower. All have promised the first ballot, and had their last echo, at 0. */
function newModel(voterCount: number, quorumMin: number, tenureMs: number) {
  const lives = Array.from({ length: voterCount + 2 }, (_, rank) => `a${rank}`)
  const view = { ...viewOf(1, ...lives), quorumMin }
  const voters = [...lives.keys()].slice(0, voterCount)
  const electorate = electorateOfVoters(voters)
  const members = lives.map((_, self) => {
    const acceptor = new Acceptor<string>()
    const ballot = {
      isClosing: true,
      get vote() {
        return acceptor.accepted ?? undefined
      },
    }
    const extensions = new LeaseExtensions(ballot, NEVER)
    const isFollower = self > voterCount
    const borrowed = isFollower ? { untilMs: LEASE_MS } : undefined
    const support = {
      self,
      voters,
      electorate,
      reachedAtMs: () => 0,
      echoedAtMs: lives.map(() => 0),
      borrowed,
      extensions,
    }
    return {
      self,
      acceptor,
      extensions,
      isFollower,
      lease: new Leadership(view, support, unknownLeases(view, 0, tenureMs), 0),
    }
  })
  let packets: { atMs: number; arrive: (nowMs: number) => unknown }[] = []

  function step(stamp: number, delayMs: () => number): void {
    for (const { self, extensions, isFollower } of members) {
      if (!isFollower && !extensions.pollRequest(stamp)) continue
      for (const voter of voters.filter(rank => rank !== self)) {
        const answer = (nowMs: number) => {
          if (!members[voter].extensions.isOpen) return
          const ms = lendableMs(members[voter].lease.leaseEndMs(nowMs), nowMs)
          packets.push({
            atMs: nowMs + delayMs(),
            arrive: atMs => extensions.onGranted(voter, { stamp, ms }, isFollower, atMs),
          })
        }
        packets.push({ atMs: stamp + delayMs(), arrive: answer })
      }
    }
    const due = packets.filter(({ atMs }) => atMs <= stamp)
    packets = packets.filter(({ atMs }) => atMs > stamp)
    for (const { arrive } of due) arrive(stamp)
  }
  return { members, voters, electorate, step }
}

test('no lease outlasts the handover, whichever ballot is decided', () => {
  let lateDecisions = 0
  for (let seed = 0; seed < byTier(30, 200); seed++) {
    const random = new SeededRandom(seed)
    const count = random.pick([2, 3, 4, 5])
    const { members, voters, electorate, step } = newModel(
      count,
      random.pick([1, (count >> 1) + 1]),
      random.pick([0, 900, 2_000]),
    )
    const accepted = new Set<string>()
    let decidedAtMs = Number.POSITIVE_INFINITY
    for (let nowMs = 0, ballot = 1; nowMs < Math.min(10_000, decidedAtMs + 3_000); nowMs += STEP_MS) {
      step(nowMs, () => random.pick([0, 0, 0, 100, 700, 2_000]))
      // No view can exclude a voter that is a quorum by itself.
      for (const { lease } of members.filter(({ self }) => !electorate.isQuorum(rank => rank === self)))
        expect(lease.leaseEndMs(nowMs), `two holders with seed ${seed}`).toBeLessThan(decidedAtMs + HANDOVER_MS)
      // The other voters never hear of the decision.
      if (nowMs > decidedAtMs || !random.chance(0.15)) continue
      const voter = random.pick(voters)
      const proposed = random.pick([ballot, ballot, ballot - 1])
      if (random.chance(0.15)) members[voter].acceptor.prepare(++ballot)
      else if (members[voter].acceptor.accept(proposed, 'next view')) accepted.add(`${proposed} ${voter}`)
      if (electorate.isQuorum(rank => accepted.has(`${proposed} ${rank}`))) decidedAtMs = nowMs
    }
    if (decidedAtMs > LEASE_MS && decidedAtMs < 10_000) lateDecisions++
  }
  expect(lateDecisions).toBeGreaterThan(10)
})

test('leases last while a quorum has not voted, but pledges and stall credit still count from the last echo', () => {
  const { members, step } = newModel(3, 2, 2_000)
  members[0].acceptor.accept(1, 'next view')
  for (let nowMs = 0; nowMs < 5_000; nowMs += STEP_MS) {
    step(nowMs, () => 0)
    expect(members.map(({ lease }) => lease.leaseEndMs(nowMs) > nowMs)).toEqual([
      nowMs < LEASE_MS,
      true,
      true,
      true,
      true,
    ])
    for (const { lease } of members) expect(lease.echoedEndMs(nowMs)).toBe(LEASE_MS)
  }
})

test.each([0, 900])('voters with a tenure of %i ms extend no lease before their probation ends', tenureMs => {
  const { members, step } = newModel(3, 2, tenureMs)
  for (let nowMs = 25; nowMs < 2_500; nowMs += STEP_MS) {
    step(nowMs, () => 0)
    expect(members[3].lease.leaseEndMs(nowMs) > nowMs).toBe(nowMs + tenureMs > 1_650)
  }
})
