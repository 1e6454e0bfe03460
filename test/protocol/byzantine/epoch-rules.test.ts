// The rules of a change of epochs, one at a time. The test holds every key.
import { expect, test, vi } from 'vitest'
import { tamperedCopiesOf } from '../../../campaigns/workloads/byzantine/liar.js'
import { ClaimPool } from '../../../src/protocol/byzantine/consensus/claim-pool.js'
import { Approvals } from '../../../src/protocol/byzantine/epochs/approvals.js'
import { EpochDiscovery } from '../../../src/protocol/byzantine/epochs/epoch-discovery.js'
import { approvalText, approvedBy, listDigest } from '../../../src/protocol/byzantine/epochs/succession.js'
import { contradict } from '../../../src/protocol/byzantine/equivocation.js'
import type { ByzantineStatus, ClaimBatch, RosterEpoch, Succession } from '../../../src/protocol/byzantine/messages.js'
import { signStatus } from '../../../src/protocol/byzantine/peers.js'
import { digestOf, FIRST_EPOCH, Roster } from '../../../src/protocol/byzantine/roster.js'
import { StatementSigner } from '../../../src/protocol/byzantine/statements.js'
import { ByzantineJournal } from '../../../src/protocol/byzantine/storage/journal.js'
import { Ledger } from '../../../src/protocol/byzantine/storage/ledger.js'
import { StateTable } from '../../../src/services/byzantine/state-table.js'
import { SimSignatures } from '../../../src/sim/byzantine/signatures.js'
import { SETTINGS } from './council.js'

const LINEAGE = '0123456789abcdef'
const signatures = new SimSignatures()
const epochAt = (number: number): RosterEpoch =>
  number === 0 ? FIRST_EPOCH : { number, id: digestOf(`${number}`), base: 9 }

/** The roster of these one-letter members, as one of them has it. */
function rosterOf(names: string, epoch = 0, own = names[0]): Roster {
  const members = Object.fromEntries([...names].map(name => [name, name]))
  return new Roster(signatures.open(own, { key: own, members }), SETTINGS, epochAt(epoch))
}

function successionOf(from: string, to: string, signers: string, epoch = 0, lineage = LINEAGE): Succession {
  const { digest, scope } = rosterOf(from, epoch)
  const { members } = rosterOf(to)
  const text = approvalText(scope, lineage, listDigest('g', members))
  const approvals = [...signers].map(name => ({
    signer: from.indexOf(name),
    signature: rosterOf(from, epoch, name).signatures.sign(text),
  }))
  return { roster: digest, epoch: epochAt(epoch), lineage, members, approvals }
}

const first = rosterOf('abcd')
const position = { ...new Ledger(first).position, height: 4, digest: digestOf('4'), lineage: LINEAGE }
const lastBatch = (succession: Succession): ClaimBatch => ({
  height: 5,
  previous: position.digest,
  author: 0,
  claims: [],
  succession,
})
const isValid = (succession: Succession, roster = first): boolean =>
  new ClaimPool({ reject() {}, accuse() {} }).validate(
    lastBatch(succession),
    position,
    new StatementSigner(roster, 0, roster.signatures, LINEAGE),
  )

function report(discovery: EpochDiscovery, names: string, epoch: number, reporters: string): void {
  for (const name of reporters) {
    const roster = rosterOf(names, epoch, name)
    const status = { roster: roster.digest, lineage: LINEAGE, epoch: roster.epoch } as ByzantineStatus
    discovery.hear(signStatus(name, status, roster.signatures), status, LINEAGE)
  }
}

test('B22: a succession needs the signatures of 2k + 1 different members on that very list', () => {
  const good = successionOf('abcd', 'abce', 'abc')
  expect(isValid(good)).toBe(true)
  expect(isValid(successionOf('abcd', 'abce', 'ab'))).toBe(false)
  expect(isValid(successionOf('abcd', 'abce', 'abb'))).toBe(false)
  expect(isValid({ ...good, members: rosterOf('abcf').members })).toBe(false)
  const approvals = new Approvals(first)
  expect(approvals.add({ ...good, members: rosterOf('abcf').members }, 0)).toBe(false)
  expect(approvals.add({ ...good, approvals: [{ ...good.approvals[0], signer: 9 }] }, 0)).toBe(false)
  expect(approvals.certified).toBeUndefined()
})

test('B23: a statement counts in no other epoch or history, even with the same members', () => {
  const again = rosterOf('abcd', 2)
  const old = successionOf('abcd', 'abce', 'abc')
  expect(isValid(successionOf('abcd', 'abce', 'abc', 2), again)).toBe(true)
  expect(isValid(old, again)).toBe(false)
  expect(isValid({ ...old, epoch: again.epoch }, again)).toBe(false)
  expect(isValid(successionOf('abcd', 'abce', 'abc', 0, 'f'.repeat(16)))).toBe(false)
  const voteIn = (roster: Roster, height: number, value: string): string =>
    new StatementSigner(roster, 0, roster.signatures, LINEAGE).voteText({
      isCommit: true,
      height,
      round: 0,
      digest: value,
    })
  expect(contradict(voteIn(again, 12, 'x'), voteIn(again, 12, 'y'))).toBe(true)
  expect(contradict(voteIn(again, 12, 'x'), voteIn(first, 3, 'y'))).toBe(false)
  // B17: a newcomer without a log may vote twice at the first two heights.
  expect(contradict(voteIn(again, 11, 'x'), voteIn(again, 11, 'y'))).toBe(false)
})

test.each([0, 2])('B23: a primary can change no field of a succession in epoch %i', epoch => {
  const honest = successionOf('abcd', 'abce', 'abc', epoch)
  const accepted = [honest, ...tamperedCopiesOf(honest)].filter(each => isValid(each, rosterOf('abcd', epoch)))
  expect(accepted).toEqual([honest])
})

test('B25: not even 2k + 1 approvals replace more members than can be handed the state', () => {
  expect(approvedBy(first, successionOf('abcd', 'abef', 'abc'))).toBeUndefined()
  expect(approvedBy(first, successionOf('abcd', 'abcdefg', 'abc'))?.faultsMax).toBe(2)
})

test('B26: a member follows k + 1 members of a list that its own has approved', () => {
  const discovery = new EpochDiscovery(first, undefined)
  report(discovery, 'abce', 1, 'abce')
  expect(discovery.learn(successionOf('abcd', 'abce', 'aaa'), LINEAGE)).toBe(false)
  expect(discovery.learn(successionOf('abcd', 'abce', 'abc'), LINEAGE)).toBe(true)
  report(discovery, 'abce', 1, 'e')
  report(discovery, 'abce', 7, 'a')
  const status = { roster: rosterOf('abce').digest, lineage: LINEAGE, epoch: epochAt(1) } as ByzantineStatus
  discovery.hear(signStatus('b', status, first.signatures), status, LINEAGE)
  expect(discovery.latest).toBeUndefined()
  report(discovery, 'abce', 1, 'c')
  expect(discovery.latest?.scope).toBe(rosterOf('abce', 1).scope)
})

test('B27: a member trusts no list that an earlier epoch has approved', () => {
  const discovery = new EpochDiscovery(rosterOf('abcd', 2), undefined)
  expect(discovery.learn(successionOf('abcd', 'abce', 'abc'), LINEAGE)).toBe(false)
  expect(discovery.learn(successionOf('abcd', 'abce', 'abc', 2), LINEAGE)).toBe(true)
})

test('B28: the last batch of an epoch is synced', async () => {
  const port = {
    last: 0,
    checkpoints: [],
    read: () => [],
    start: vi.fn(),
    append: vi.fn(() => 1),
  }
  const journal = await ByzantineJournal.open(port as never, first, 'a')
  journal.start({ onProgress() {} } as never)
  journal.ledger.position = position
  const batch = lastBatch(successionOf('abcd', 'abce', 'abc'))
  journal.decide(journal.ledger.append({ batch, certificate: { round: 0, votes: [] } }, []))
  expect([port.append.mock.lastCall, journal.isEndingEpoch]).toEqual([[expect.anything(), true], true])
  port.start.mock.calls[0][0].synced(1)
  expect(journal.isEndingEpoch).toBe(false)
})

test('B30: the attestations of a snapshot end with the epoch', () => {
  const membersOf = (names: string) => [...names].map(name => ({ name, incarnation: name }) as never)
  const table = new StateTable(first)
  table.change('s', 0, 1, new Uint8Array(70_000))
  table.attest('s', 0, 1, 'planted', 1)
  table.succeed(membersOf('abcd'), membersOf('bcde'))
  // One faulty member of each epoch.
  table.attest('s', 3, 1, 'planted', 1)
  expect(table.certifiers(table.get('s')!, 3)).toEqual([])
  table.succeed(membersOf('bcde'), membersOf('bcdefgh'))
  for (const member of [3, 4]) table.attest('s', member, 1, 'planted', 1)
  expect(table.certifiers(table.get('s')!, 3)).toEqual([])
})
