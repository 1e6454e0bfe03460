import { describe, expect, test } from 'vitest'
import { ViewAgreement } from '../../../src/protocol/membership/agreement/view-agreement.js'
import { ballotOf } from '../../../src/protocol/paxos/ballot.js'
import { viewOf } from './views.js'

const FIRST = ballotOf(1, 0)
const SECOND = ballotOf(2, 1)
const DECISION = { next: viewOf(4, 'a1', 'b1', 'c1'), cut: [0, 0, 0], into: null, merged: [], gone: [] }

/** The third of three voters, whose vote in the first ballot is not on disk until `sync`. */
function voterWithPendingVote() {
  const sent = []
  const pending = []
  const streams = { wedge: () => [0, 0, 0], topology: { isFollower: () => false } }
  const effects = {
    profile: () => ({}),
    send: (to, body) => sent.push({ to, ...body }),
    persistVote: (_, __, act) => pending.push(act),
  }
  const agreement = new ViewAgreement(viewOf(3, 'a1', 'b1', 'c1'), 2, streams, {}, effects)
  agreement.onAccept(FIRST, DECISION, [], 0)
  const sync = () => {
    for (const act of pending.splice(0)) act()
  }
  return { agreement, sent, sync }
}

describe('a vote that waits for the disk', () => {
  test('is sent once it is stored', () => {
    const { sent, sync } = voterWithPendingVote()
    expect(sent).toEqual([])
    sync()
    expect(sent).toEqual([{ to: 0, accepted: { ballot: FIRST } }])
  })

  test('is reported by a later promise, and not sent after it', () => {
    const { agreement, sent, sync } = voterWithPendingVote()
    agreement.onPrepare(SECOND, [], true, 1)
    agreement.onAccept(SECOND, DECISION, [], 2)
    sync()
    expect(sent).toMatchObject([
      { to: 1, promise: { ballot: SECOND, acceptedBallot: FIRST } },
      { to: 1, accepted: { ballot: SECOND } },
    ])
  })

  test('is not sent after the voter has begun a ballot of its own', () => {
    const { agreement, sent, sync } = voterWithPendingVote()
    agreement.begin(1)
    sync()
    expect(sent).toEqual([])
  })
})
