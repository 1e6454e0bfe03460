import { describe, expect, test } from 'vitest'
import { Flight } from '../../../src/protocol/congestion/flight.js'
import { LimitingReceivers } from '../../../src/protocol/congestion/limiting-receivers.js'
import { Topology } from '../../../src/wire/topology.js'
import { BareView } from './bare-view.js'

const MEMBERS = 10
const SLOW = 9
const POLL_INTERVAL_MS = 250

type ByRank = Record<number, number>

/** A sender that has found the receiver `SLOW` to be its bottleneck. Each packet has one byte. */
function sender() {
  const window = { last: 0, packedBytes: 0, bytesUpTo: (seq: number) => seq }
  const topology = new Topology({ members: { length: MEMBERS } })
  const limiting = new LimitingReceivers(new Flight(window, MEMBERS), { window, flow: { windowBytes: 0 } }, topology, 0)
  let nowMs = 0

  /** Sends 100 packets, the last of which is a poll. Returns the limiting receivers once all have answered. */
  function poll(lateMs: ByRank = { [SLOW]: 10 }, missed: ByRank = {}) {
    nowMs += POLL_INTERVAL_MS
    window.packedBytes = window.last += 99
    limiting.decidePoll()
    window.packedBytes = ++window.last
    limiting.endTurn(nowMs)
    for (let rank = 0; rank < MEMBERS; rank++)
      limiting.onReport(rank, window.last, { missed: missed[rank] }, nowMs + 1 + (lateMs[rank] ?? 0))
    limiting.endTurn(nowMs + POLL_INTERVAL_MS / 2)
    return limiting.ranks
  }

  expect([poll(), poll()]).toEqual([undefined, [SLOW]])
  return { limiting, poll }
}

describe('the limiting receivers', () => {
  test('include one that loses much more without any delay, as behind a policer', () => {
    const { poll } = sender()
    expect(poll(undefined, { 3: 1, 4: 30 })).toEqual([SLOW, 4])
  })

  test('include one that requests many packets before it has answered a poll', () => {
    const { limiting } = sender()
    limiting.onNack(3, 2)
    limiting.onNack(4, 20)
    expect(limiting.ranks).toEqual([SLOW, 4])
  })

  test('keep a slow port whose queue is briefly empty, but not for ever', () => {
    const { poll } = sender()
    const ranks = Array.from({ length: 12 }, () => poll({ 4: 4 }))
    expect([ranks[2], ranks[11]]).toEqual([[SLOW], [4]])
  })
})

test('a packet that all members have is not in flight, although a receiver becomes limiting after its report', () => {
  const view = new BareView(MEMBERS, undefined)
  view.hosts[SLOW].port = { bytesPerMs: 1_250, queueBytes: 1_000_000 }
  view.run(500)
  view.transfer(0, 1_000)
  const [sender] = view.hosts
  const { out } = sender.streams
  const { flight, limiting } = out.throttle.congestion!
  expect(limiting!.ranks).toEqual([SLOW])

  // From now on, the test reports in place of the receivers.
  for (const host of view.hosts) host.loss = 1
  view.transfer(0, 4, 10)
  const { last, packedBytes } = out.window
  for (let rank = 1; rank < SLOW; rank++) out.acknowledge(rank, last, last)
  limiting!.onNack(4, 100)
  expect(limiting!.ranks).toEqual([SLOW, 4])
  out.acknowledge(SLOW, last, last)
  sender.isTurnDue = true
  view.run(1)
  expect(flight.seenBytes).toBe(packedBytes)
})

test('the sender stops waiting for a receiver with a backlog once another member reports that it has caught up', () => {
  const view = new BareView(MEMBERS, undefined)
  view.run(500)
  view.transfer(0, 1_000)
  const { out } = view.hosts[0].streams
  const { limiting } = out.throttle.congestion!
  const polled = [1, 2, 3].find(rank => !limiting!.ranks!.includes(rank))!

  for (const host of view.hosts) host.loss = 1
  view.transfer(0, 40, 10)
  const { last } = out.window
  for (const rank of limiting!.ranks!) out.acknowledge(rank, last, last)
  out.acknowledge(polled, last - 16, last - 16)
  expect(limiting!.seenBytesMax).toBe(out.window.bytesUpTo(last - 16))
  out.received.raiseAll(last)
  expect(limiting!.seenBytesMax).toBe(Infinity)
})
