// The rules of docs/internals/byzantine.md, each with the schedule that needs it. Rank 3 is the member under test.
import { expect, test, vi } from 'vitest'
import { CatchUp, certifiedCheckpoints } from '../../../src/protocol/byzantine/consensus/catch-up.js'
import { ClaimPool } from '../../../src/protocol/byzantine/consensus/claim-pool.js'
import { blankRecord } from '../../../src/protocol/byzantine/consensus/voter.js'
import type { Accusation, ByzantineStatus, Claim, Proposal } from '../../../src/protocol/byzantine/messages.js'
import { digestOf } from '../../../src/protocol/byzantine/roster.js'
import { ByzantineJournal } from '../../../src/protocol/byzantine/storage/journal.js'
import { Ledger } from '../../../src/protocol/byzantine/storage/ledger.js'
import { batchOf, Council, HEIGHT, Seat } from './council.js'

const council = new Council()
const signing = council.signings[3]
const OTHERS = [0, 1, 2]
const [x, y] = [batchOf(0), batchOf(1)]
const seat = () => new Seat(council, 3)
const prepared = () => seat().take({ proposal: council.proposal(0, x) })
const locked = () => prepared().take({ vote: council.vote(1, 0, x) })
const changes = (round: number, signers = OTHERS) => signers.map(signer => council.change(signer, round))
const accepts = (proposal: Proposal) => seat().take({ proposal }).steps.includes(`prepare ${proposal.vote.round}`)

test('B1: three of four votes lock and decide, two do not', () => {
  expect(prepared().steps).toEqual(['prepare 0'])
  const member = locked().take({ vote: council.vote(0, 0, x, true) })
  expect(member.steps).toEqual(['prepare 0', 'commit 0'])
  expect(member.consensus.decision()).toBeNull()
  expect(member.take({ vote: council.vote(2, 0, x, true) }).consensus.decision()?.batch).toEqual(x)
})

test('B2: a second proposal gets no vote, even after a restart, and proves the fault', () => {
  const second = { proposal: council.proposal(0, batchOf(0, 'other')) }
  const member = prepared().take(second)
  expect(signing.proves(member.accusations[0])).toBe(true)
  member.restart()
  expect(new Set(member.take(second).sent.map(({ vote }) => vote!.digest)).size).toBe(1)
})

test('B3: a member neither prepares nor commits in a round that it has left', () => {
  const [early, late] = [seat(), prepared()]
  for (const member of [early, late]) {
    member.consensus.timeOut()
    member.take({ proposal: council.proposal(0, x) }, { vote: council.vote(1, 0, x) }, { vote: council.vote(2, 0, x) })
  }
  expect([early.steps, late.steps]).toEqual([['change 1'], ['prepare 0', 'change 1']])
})

test('B4: a later proposal needs a quorum of signed round changes', () => {
  expect(accepts(council.proposal(1, y, changes(1)))).toBe(true)
  expect(accepts(council.proposal(1, y, changes(1, [0, 1])))).toBe(false)
  expect(
    accepts(
      council.proposal(
        1,
        y,
        OTHERS.map(signer => ({ ...council.change(1, 1), signer })),
      ),
    ),
  ).toBe(false)
})

test('B5: the latest lock binds the primary, and counts only with its certificate', () => {
  const [older, newer] = [council.certified(OTHERS, 0, x), council.certified(OTHERS, 1, y)]
  const evidence = [council.change(0, 2, older), council.change(1, 2, newer), council.change(2, 2)]
  expect(accepts(council.proposal(2, y, evidence, newer))).toBe(true)
  expect(accepts(council.proposal(2, x, evidence, older))).toBe(false)
  expect(accepts(council.proposal(2, x, evidence, newer))).toBe(false)
  expect(accepts(council.proposal(2, batchOf(2), evidence))).toBe(false)
  const primary = new Seat(council, 2).take({ change: council.change(3, 2, council.certified([3], 1, x)) })
  expect(primary.rejected).toEqual([3])
  expect(primary.take({ change: evidence[0] }, { change: evidence[1] }).sent.at(-1)?.proposal?.batch).toEqual(y)
})

test('B6: round changes of an earlier round are no evidence', () => {
  expect(accepts(council.proposal(2, batchOf(2), changes(1)))).toBe(false)
})

test('B7: a signer counts once, and only with its signature', () => {
  expect(accepts(council.proposal(1, y, changes(1, [1, 1, 0])))).toBe(false)
  expect(signing.certifies(council.certified([0, 0, 1], 0, x), false)).toBe(false)
  const member = prepared().take({ vote: council.vote(0, 0, x) }, { vote: { ...council.vote(0, 0, x), signer: 1 } })
  expect([member.steps, member.rejected]).toEqual([['prepare 0'], [1]])
})

test('B8: votes and round changes count only in their own round, height and phase', () => {
  expect(prepared().take({ vote: council.vote(1, 1, x) }).steps).toEqual(['prepare 0'])
  expect(
    accepts(
      council.proposal(
        1,
        y,
        OTHERS.map(signer => council.change(signer, 1, null, HEIGHT - 1)),
      ),
    ),
  ).toBe(false)
  const { certificate } = council.certified(OTHERS, 0, x)
  expect(signing.certifies({ batch: x, certificate: { ...certificate, round: 1 } }, false)).toBe(false)
  expect(signing.certifies({ batch: x, certificate }, true)).toBe(false)
})

test('B9: the lock survives round changes', () => {
  const member = locked()
  member.consensus.timeOut()
  member.consensus.timeOut()
  expect(member.sent.at(-1)?.change).toMatchObject({ round: 2, locked: 1, lock: { batch: x } })
})

test('B10: a vote leaves when it is on disk, and a restart keeps the lock', () => {
  const member = prepared()
  member.isDiskSlow = true
  expect(member.take({ vote: council.vote(1, 0, x) }).steps).toEqual(['prepare 0'])
  member.sync()
  expect(member.steps).toEqual(['prepare 0', 'commit 0'])
  member.restart()
  member.consensus.timeOut()
  member.sync()
  expect(member.sent.at(-1)?.change?.locked).toBe(1)
})

test('B10: the journal releases a vote when it is synced, not when it is written', async () => {
  const port = { last: 0, checkpoints: [], read: () => [], start: vi.fn(), append: vi.fn(() => 1) }
  const journal = await ByzantineJournal.open(port as never, signing.roster, signing.roster.names[signing.rank])
  const stored = vi.fn()
  journal.start({ onProgress() {}, full() {}, onCheckpointFailed() {}, failed() {} })
  journal.vote(blankRecord(HEIGHT), [], stored)
  const [disk] = port.start.mock.calls[0]
  disk.written(1)
  expect(port.append).toHaveBeenCalledWith(expect.anything(), true)
  expect(stored).not.toHaveBeenCalled()
  disk.synced(1)
  expect(stored).toHaveBeenCalledOnce()
})

test('B11: a member votes once it has the data', () => {
  const member = seat()
  member.hasData = false
  expect(member.take({ proposal: council.proposal(0, x) }).steps).toEqual([])
  member.hasData = true
  expect(member.take().steps).toEqual(['prepare 0'])
})

test('B12: a decision needs a certificate of commits', () => {
  const decisions = [
    council.certified([0], 0, x, true),
    council.certified(OTHERS, 0, x),
    council.certified(OTHERS, 0, x, true),
  ]
  expect(decisions.map(decision => new CatchUp().add(decision, 0, HEIGHT, signing))).toEqual([false, false, true])
})

test('B13: a checkpoint needs k + 1 signers, and must lie ahead', () => {
  const [real, planted] = ['real', 'planted'].map(digest => ({ height: 8, digest, length: 1 }))
  const peers = [[planted, planted], [real], [real]].map((checkpoints, rank) => ({
    rank,
    status: { checkpoints } as unknown as ByzantineStatus,
  }))
  expect(certifiedCheckpoints(peers, 8, 1).map(({ value }) => value)).toEqual([real, real])
  expect(certifiedCheckpoints(peers, 9, 1)).toEqual([])
})

test('k members that report a batch as gone do not make a member skip at once', () => {
  const peers = (...oldest: number[]) => oldest.map(each => ({ height: 9, status: { oldest: each } })) as never
  const catchUp = new CatchUp()
  expect([0, 999, 1_000].map(nowMs => catchUp.pollCheckpointNeed(5, peers(9, 1), 1, nowMs))).toEqual([
    false,
    false,
    true,
  ])
  expect(new CatchUp().pollCheckpointNeed(5, peers(9, 9), 1, 0)).toBe(true)
})

test('B14: the timer runs once a quorum is in this round or a later one', () => {
  const member = seat()
  member.consensus.timeOut()
  expect(member.take({ change: council.change(0, 1) }).consensus.isRoundAttended).toBe(false)
  expect(member.take({ change: council.change(1, 2) }).consensus.isRoundAttended).toBe(true)
})

test('B15: a member that follows a proposal signs a round change', () => {
  expect(seat().take({ proposal: council.proposal(1, y, changes(1)) }).steps).toEqual(['change 1', 'prepare 1'])
})

test('B16: k + 1 members pull a member into a later round, k do not', () => {
  const member = seat().take({ change: council.change(0, 1_000) })
  expect(member.steps).toEqual([])
  expect(member.take({ change: council.change(1, 2) }).steps).toEqual(['change 2'])
})

test('only the primary proposes, under its own name, the batch that it has signed', () => {
  expect(accepts({ ...council.proposal(0, y), vote: council.vote(1, 0, y) })).toBe(false)
  expect(accepts(council.proposal(0, y))).toBe(false)
  expect(accepts({ ...council.proposal(0, x), batch: batchOf(0, 'other') })).toBe(false)
})

const position = {
  ...new Ledger(signing.roster).position,
  height: HEIGHT - 1,
  digest: x.previous,
  numbers: [4, 4, 4, 4],
}

function claimOf(sender: number, number: number, fields: Partial<Claim> = {}): Claim {
  const claim = { sender, number, session: '0'.repeat(16), digest: digestOf(''), length: 0, ...fields }
  return { ...claim, signature: council.signings[sender].sign(signing.claimText(claim)) }
}

test('a batch has only the signed next claim of each sender, once', () => {
  const isValid = (...claims: Claim[]) =>
    new ClaimPool({ reject() {}, accuse() {} }).validate({ ...x, claims }, position, signing)
  expect(isValid(claimOf(0, 5), claimOf(2, 5))).toBe(true)
  expect(isValid(claimOf(0, 5), claimOf(0, 5))).toBe(false)
  expect(isValid(claimOf(0, 4))).toBe(false)
  expect(isValid({ ...claimOf(0, 5), sender: 1 })).toBe(false)
  expect(isValid(claimOf(0, 5, { length: 2 ** 31 }))).toBe(false)
})

test('a flood of claims displaces only those of its sender, and two blocks under one number are a proof', () => {
  const accusations: Accusation[] = []
  const pool = new ClaimPool({ reject() {}, accuse: accusation => accusations.push(accusation) })
  pool.add(claimOf(1, 5), 1, position, signing)
  for (let number = 5; number <= 200; number++) pool.add(claimOf(0, number), 0, position, signing)
  expect(pool.all.map(({ sender }) => sender)).toEqual([1, ...Array(64).fill(0)])
  for (let number = 5; number <= 20; number++) pool.add(claimOf(2, number, { length: 1_000_000 }), 2, position, signing)
  expect(pool.all.filter(({ sender }) => sender === 2).map(({ number }) => number)).toEqual([5, 6, 19, 20])
  pool.add(claimOf(0, 200, { digest: digestOf('restarted'), session: '1'.repeat(16) }), 0, position, signing)
  expect(accusations).toEqual([])
  pool.add(claimOf(0, 200, { digest: digestOf('other') }), 0, position, signing)
  expect(signing.proves(accusations[0])).toBe(true)
})

test('a flood of votes displaces only those of its signer', () => {
  const { tally } = seat().consensus
  for (const signer of OTHERS) tally.add(council.vote(signer, 0, x), false)
  for (let round = 1; round < 100; round++) tally.add(council.vote(0, round, x), false)
  const own = council.vote(3, 0, x)
  tally.add(own, false)
  expect(tally.certificate(false, 0, own.digest)?.votes.map(({ signer }) => signer)).toEqual([1, 2, 3])
})
