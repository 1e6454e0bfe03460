import { expect, test } from 'vitest'
import { HeartbeatStamps } from '../../../src/protocol/view/heartbeats.js'
import { encodeControl } from '../../../src/wire/control-codec.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { groupTagOf } from '../../../src/wire/header.js'
import { beatPositionsOf, echoOf, shortBeatOf } from '../../../src/wire/short-beat.js'
import { LEASE_MS } from '../../../src/wire/timing.js'
import { Harness } from '../engine/harness.js'

test.each([1, 2 ** 16, 2 ** 31, 2 ** 32])('a short heartbeat with stamp %i keeps its positions and echoes', stamp => {
  const positions = { received: [-17, 1, -(2 ** 31), -18], consumed: [-17, -2, 2 ** 31 - 1, -18] }
  const echoes = [
    { rank: 1, stamp: stamp - 1, held: 0 },
    { rank: 3, stamp: stamp + 70_000, held: 200.26 },
  ]
  const beat = tutti.Beat.decode(tutti.Beat.encode(shortBeatOf({ stamp, echoes, ...positions }, 4)).finish())
  expect(beatPositionsOf(beat)).toEqual(positions)
  expect([0, 1, 3].map(rank => echoOf(beat, rank))).toEqual([
    undefined,
    { stamp: stamp - 1, held: 0 },
    { stamp: stamp + 70_000, held: 200.25 },
  ])
})

test.each([0, 2 ** 39 - 9_000])(
  'from %i ms on, a stamp gives its own time or none, although the ring wraps',
  fromMs => {
    const stamps = new HeartbeatStamps(0)
    const times = Array.from({ length: 600 }, (_, i) => fromMs + 195 * i - 150 * (i % 2))
    const known = times.map(atMs => stamps.next(atMs)).map(stamp => stamps.sentAtMs(stamp))
    expect(known.filter((atMs, i) => atMs !== undefined && atMs !== times[i])).toEqual([])
    expect(known.slice(-50)).toEqual(times.slice(-50))
    for (const stamp of [0, -1, 0.5, 1e300, Number.NaN]) expect(stamps.sentAtMs(stamp)).toBeUndefined()
  },
)

test('a lease lasts while the ring of stamps wraps, and late copies of old echoes do not extend it', {
  tags: 'slow',
}, () => {
  const net = new Harness()
  const [, , c] = net.group('a', 'b', 'c')
  const hasEnded = (): boolean => !c.engine.status.hasQuorum(net.nowMs)
  expect(net.comesTrue(hasEnded, 40_000)).toBe(false)
  const old = net.sent.filter(({ is, to, from }) => is === 'beat' && to === 'c' && from !== 'c')
  expect(old.at(-1)!.control.beat!.echoes).toEqual([])
  net.loses = ({ is, to }) => is === 'beat' && to === 'c'
  net.run(LEASE_MS / 2)
  for (const { bytes, from } of old) c.arrive(bytes, net.members.get(from)!.engine.self.endpoint)
  expect(net.until(hasEnded)).toBeLessThanOrEqual(LEASE_MS / 2)
})

test.each([
  { counts: [0] },
  { counts: [0, 0], unread: [0] },
  { counts: [0, 0], unread: [0, 0, 0] },
  { counts: [0, 0], held: [1, 1] },
])('a short heartbeat with %j is counted as malformed', fields => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  net.run(200)
  const frame = { groupTag: groupTagOf(net.sent[0].bytes, 0), viewTag: a.engine.view.tag, rank: 0, packetBytes: 512 }
  b.arrive(encodeControl({ beat: { stamp: 1, ...fields } }, frame)[0], a.engine.self.endpoint)
  net.run(1)
  expect(b.engine.counters.dropped.malformed).toBe(1)
})
