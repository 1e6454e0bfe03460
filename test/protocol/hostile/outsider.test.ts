import { expect, test } from 'vitest'
import { FEATURES } from '../../../src/wire/features.js'
import { encodeProfile } from '../../../src/wire/profile.js'
import { RELEASE } from '../../../src/wire/release.js'
import { Harness, type Member } from '../engine/harness.js'
import { control, data, joined } from './forge.js'

/** An outsider knows the wire format, receives the multicasts of the group, and sends from an address that no member has. */

const GROUP = 'test'
const OUTSIDER = { address: '203.0.113.9', port: 40_000 }

/** A group of three, the tag of its view, and the number of the next packet of `a`. */
function liveGroup() {
  const net = new Harness({ config: { group: GROUP } })
  const members = net.group('a', 'b', 'c')
  members[0].send('first')
  net.until(() => members.every(({ log }) => log.length > 0))
  const { tag, seq } = net.sent.find(({ is }) => is === 'data')!
  for (const { log } of members) log.length = 0
  return { net, members, tag, next: (seq + 1) >>> 0 }
}

const arrive = (member: Member, packets: readonly Uint8Array[]) => {
  for (const bytes of packets) member.arrive(bytes, OUTSIDER)
}

test('a member drops forged data, also behind another packet of the same datagram', () => {
  const { net, members, tag, next } = liveGroup()
  const [a, b] = members
  const forged = data(GROUP, { tag, rank: 0, seq: next }, 'forged')
  const otherView = data(GROUP, { tag: tag ^ 1, rank: 0, seq: next }, 'of another view')
  const corrupt = forged.map((byte, i) => (i === 20 ? byte ^ 1 : byte))
  const [hail] = control(GROUP, { hail: {} })
  const [beat] = control(GROUP, { beat: {} }, { tag, rank: 2 })
  for (const lead of [[], [hail], [beat], [otherView], [corrupt]]) arrive(b, [joined(...lead, forged)])
  net.run(10)
  expect(b.engine.counters.dropped.source).toBeGreaterThanOrEqual(4)
  a.send('true')
  net.run(100)
  for (const { log } of members) expect(log).toEqual(['a: true'])
})

test('answers to probes from an address that no member has raise no suspicion', () => {
  const { net, members, tag } = liveGroup()
  const answer = control(GROUP, { alive: { nonce: 2, incarnation: new Uint8Array(8), view: tag } }, { tag })
  for (let i = 0; i < 1_000; i++) {
    for (const member of members) arrive(member, [...answer, ...answer, ...answer])
    net.run(1)
  }
  net.run(1_000)
  for (const { log } of members) expect(log).toEqual([])
})

test('a forged decision with the tag of the proposed view has no effect', { tags: 'slow' }, () => {
  const { net, members } = liveGroup()
  const [, b, c] = members
  let forged = 0
  net.loses = packet => {
    if (packet.is === 'accept' && forged === 0) {
      const { value } = packet.control.accept!
      const next = { ...value!.next!, members: value!.next!.members!.slice(0, 2) }
      const claim = { tag: packet.tag, rank: packet.rank }
      const decide = control(GROUP, { decide: { value: { ...value, next }, settled: true } }, claim)
      // It arrives after the proposal and before the true decision.
      for (const member of [b, c]) for (const bytes of decide) member.arrive(bytes, OUTSIDER, net.nowMs + 2)
      forged++
    }
    return false
  }
  net.start('d')
  net.until(() => [...net.members.values()].every(({ view }) => view === 'a b c d'))
  expect(forged).toBe(1)
  expect(b.engine.counters.dropped.source).toBe(1)
  for (const { log } of members) expect(log).toEqual(['view 4: a b c d'])
  expect(net.check()).toEqual([])
})

test('a member without a quorum answers no request to join that is shorter than its answer', () => {
  const { net, members } = liveGroup()
  const [a] = members
  const [d] = net.start('d')
  net.crash('d')
  net.crash('b')
  net.crash('c')
  net.until(() => a.log.some(line => line.startsWith('blocked no-quorum')))
  const { endpoint } = d.engine.self
  const member = { name: 'd', incarnation: new Uint8Array(8), ...endpoint, packetBytes: 512 }
  const answers = (padding: Uint8Array) => {
    net.sent.length = 0
    for (const bytes of control(GROUP, {
      join: { member, padding, profile: encodeProfile({ features: FEATURES, release: RELEASE }) },
    }))
      a.arrive(bytes, endpoint)
    net.run(20)
    return net.sent.filter(({ to, isMulticast }) => to === 'd' && !isMulticast).map(({ is }) => is)
  }
  expect(answers(new Uint8Array(0))).toEqual([])
  expect(answers(new Uint8Array(64))).toEqual(['wait'])
})

test('a request to join that an outsider repeats does not bring its endpoint into the view', () => {
  const { net, members } = liveGroup()
  const [a] = members
  const [d] = net.start('d')
  const { endpoint } = d.engine.self
  // The outsider passes on what it receives: the harness finds the receiver of a datagram by its port.
  const relay = { ...endpoint, address: OUTSIDER.address }
  net.loses = ({ is, from, to, bytes }) => {
    if (is === 'join' && from === 'd') net.members.get(to)!.arrive(bytes.slice(), relay, net.nowMs + 2)
    return false
  }
  net.until(() => a.view === 'a b c d')
  expect(a.engine.view.members[3].endpoint).toEqual(endpoint)
})

test('an outsider that alone receives a joiner does not take its place', () => {
  const { net, members } = liveGroup()
  const [a] = members
  const [d] = net.start('d')
  const relay = { ...d.engine.self.endpoint, address: OUTSIDER.address }
  net.loses = ({ from, to, bytes }) => {
    if (from === 'd') net.members.get(to)?.arrive(bytes.slice(), relay, net.nowMs + 2)
    return from === 'd'
  }
  net.run(2_000)
  expect(a.view).toBe('a b c')
  net.loses = () => false
  net.until(() => a.view === 'a b c d')
})

test('a forged wait diverts few requests of an excluded member, and only for a while', { tags: 'slow' }, () => {
  const net = new Harness({ config: { group: GROUP } })
  const [a, , c, d] = net.group('a', 'b', 'c', 'd')
  const isBroken = ({ from, to }) => ['bd', 'db'].includes(from + to)
  net.loses = isBroken
  net.until(() => a.view === 'a b c')
  net.run(3_000)
  // No true answer replaces the forged one. The harness finds the receiver of a datagram by its port.
  net.loses = packet => isBroken(packet) || packet.is === 'wait'
  net.run(10)
  const victim = { ...c.engine.self.endpoint, address: OUTSIDER.address }
  const endpoints = [{}, { address: 'x', port: 70_000 }, ...Array(20).fill(victim)]
  const incarnation = Buffer.from(d.engine.self.incarnation, 'hex')
  arrive(d, control(GROUP, { wait: { incarnation, reason: 'unreached', members: ['b'], endpoints } }))
  const requestsAfter = (ms: number) => {
    net.sent.length = 0
    net.run(ms)
    const requests = net.sent.filter(({ is, from, to }) => is === 'join' && from === 'd' && to === 'c')
    const diverted = requests.filter(({ isMulticast }) => !isMulticast).length
    return { diverted, repetitions: requests.length - diverted }
  }
  const { diverted, repetitions } = requestsAfter(2_001)
  expect(diverted).toBe(repetitions)
  expect(diverted).toBeGreaterThan(0)
  expect(requestsAfter(2_000).diverted).toBe(0)
  net.loses = () => false
  net.until(() => a.view === 'a b c d')
})
