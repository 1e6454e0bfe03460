import { describe, expect, test } from 'vitest'
import { FIRST_PROBE_MS } from '../../../src/protocol/multicast/tail-probe.js'
import { Harness, type Member } from './harness.js'

const messages = ({ log }: Member, from: string) => log.filter(line => line.startsWith(`${from}:`))

test('a message arrives in the next step, without a NACK', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  a.send('one')
  expect(net.until(() => b.log.length === 1)).toBe(2)
  expect(b.log).toEqual(['a: one'])
  expect(a.log).toEqual(['a: one'])
  expect(b.engine.counters.nacksSent).toBe(0)
})

test('a receiver requests a missing packet at once, and its sender resends it to that receiver alone', () => {
  const net = new Harness()
  const [a, b, c] = net.group('a', 'b', 'c')
  let lost = 0
  net.loses = ({ is, to }) => is === 'data' && to === 'b' && lost++ === 0
  a.send('one')
  net.run(1)
  net.sent.length = 0
  a.send('two')
  net.until(() => b.log.length === 2)
  expect(b.log).toEqual(['a: one', 'a: two'])
  expect(net.sent.filter(({ is }) => is === 'nack').map(({ from, to }) => `${from} ${to}`)).toEqual(['b a'])
  expect(net.sent.filter(({ is, seq }) => is === 'data' && seq === net.sent[0].seq - 1).map(({ to }) => to)).toEqual([
    'b',
  ])
  expect([a, b, c].map(({ engine }) => engine.counters.repairsSent)).toEqual([1, 0, 0])
})

test('a sender resends a packet twice if its first repair was lost', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b', 'c')
  let first: number | undefined
  let lost = 0
  // The first packet, then its repair.
  net.loses = ({ is, seq, to }) => {
    if (is !== 'data' || to !== 'b') return false
    first ??= seq
    return seq === first && lost++ < 2
  }
  a.send('one')
  net.run(1)
  a.send('two')
  net.until(() => b.log.length === 2)
  net.run(50)
  expect(b.log).toEqual(['a: one', 'a: two'])
  expect(a.engine.counters.repairsSent).toBe(3)
  expect(b.engine.counters.duplicates).toBe(1)
})

test('a member that lost the tail of a burst requests it after the tail probe, within milliseconds', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  let lost = 0
  net.loses = ({ is }) => is === 'data' && lost++ === 0
  a.send('the only one')
  // Packet, tail probe, NACK and repair take a step each.
  const steps = net.until(() => b.log.length === 1)
  expect(steps).toBeLessThanOrEqual(FIRST_PROBE_MS + 5)
  expect(b.engine.counters.tailsRecovered).toBe(1)
})

test('a sender repeats its tail probe until the receivers have the tail', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  net.loses = ({ is, from }) => from === 'a' && is !== 'beat'
  a.send('lost')
  net.run(30)
  expect(b.log).toEqual([])
  net.loses = () => false
  net.until(() => b.log.length === 1)
  expect(b.log).toEqual(['a: lost'])
})

describe('if the path from the sender to one member is dead, another member repairs', () => {
  test('a single message', () => {
    const net = new Harness()
    const [a, b, c] = net.group('a', 'b', 'c')
    net.loses = ({ from, to, is }) => from === 'a' && to === 'b' && is === 'data'
    a.send('by way of c')
    net.until(() => b.log.length === 1)
    expect(b.log).toEqual(['a: by way of c'])
    expect(c.engine.counters.repairsForOthers).toBeGreaterThan(0)
  })

  test('a whole stream, with loss on all other paths', { tags: 'slow' }, () => {
    const net = new Harness({ seed: 13 })
    const [a, b] = net.group('a', 'b', 'c', 'd')
    net.loses = ({ from, to, is }) => (from === 'a' && to === 'b' && is === 'data') || net.random() < 0.1 * 2 ** 32
    for (let i = 0; i < 50; i++) {
      a.send(`${i}`)
      net.run(2)
    }
    net.until(() => b.log.length === 50)
    expect(b.log).toEqual(Array.from({ length: 50 }, (_, i) => `a: ${i}`))
  })
})

test('a packet that arrives twice is delivered once', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  for (let i = 0; i < 5; i++) {
    a.send(`${i}`)
    net.run(1)
  }
  for (const { bytes } of net.sent.filter(({ is }) => is === 'data')) b.arrive(bytes, a.engine.self.endpoint)
  net.run(20)
  expect(b.log).toEqual(['a: 0', 'a: 1', 'a: 2', 'a: 3', 'a: 4'])
  expect(b.engine.counters.duplicates).toBe(5)
})

test('packets that arrive in another order are delivered in the order in which they were sent', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  net.loses = ({ to, is }) => to === 'b' && is === 'data'
  for (let i = 0; i < 5; i++) {
    a.send(`${i}`)
    net.run(1)
  }
  const packets = net.sent.filter(({ is }) => is === 'data')
  for (const { bytes } of packets.toReversed()) b.arrive(bytes, a.engine.self.endpoint)
  net.run(2)
  expect(b.log).toEqual(['a: 0', 'a: 1', 'a: 2', 'a: 3', 'a: 4'])
})

describe.each([0.05, 0.2, 0.4])('with a loss of %d of all packets', { tags: 'slow' }, loss => {
  test('every member delivers every message once, in order', () => {
    const net = new Harness({ seed: 11 })
    const members = net.group('a', 'b', 'c', 'd')
    net.loses = () => net.random() < loss * 2 ** 32
    const sent = members.map(() => 0)
    for (let turn = 0; turn < 150; turn++) {
      for (const [i, member] of members.entries()) if (member.send(`${sent[i]}`) === 1) sent[i]++
      net.run(1)
    }
    net.until(() => members.every(({ log }) => log.filter(line => /^\w: /.test(line)).length === sum(sent)))
    for (const member of members) {
      for (const [i, from] of ['a', 'b', 'c', 'd'].entries()) {
        expect(messages(member, from)).toEqual(Array.from({ length: sent[i] }, (_, n) => `${from}: ${n}`))
      }
    }
    const { nacksSent, sequenceWraps } = members[0].engine.counters
    expect(nacksSent).toBeGreaterThan(0)
    // Every stream begins sixteen numbers before the wrap.
    expect(sequenceWraps).toBe(3)
  })
})

test('with a checksum over bodies a corrupt packet counts as lost, and is resent', () => {
  const net = new Harness({ config: { checkBodies: true } })
  const [a, b] = net.group('a', 'b')
  a.send('whole')
  net.run(1)
  const packet = net.sent.find(({ is }) => is === 'data')!
  net.loses = ({ is }) => is === 'data'
  a.send('broken on its way')
  net.run(2)
  const broken = net.sent.findLast(({ is, seq }) => is === 'data' && seq === packet.seq + 1)!.bytes.slice()
  broken[40] ^= 1
  b.arrive(broken, a.engine.self.endpoint)
  net.run(2)
  expect(b.log).toEqual(['a: whole'])
  expect(b.engine.counters.dropped.corrupt).toBe(1)
  net.loses = () => false
  net.until(() => b.log.length === 2)
  expect(b.log).toEqual(['a: whole', 'a: broken on its way'])
})

test('if one member requires checksums over bodies, all members use them', () => {
  const net = new Harness()
  const [a] = net.group('a')
  const [b] = net.startWith({ checkBodies: true }, 'b')
  net.until(() => a.view === 'a b')
  net.run(100)
  net.sent.length = 0
  a.send('covered')
  net.until(() => b.log.includes('a: covered'))
  expect(net.sent.find(({ is }) => is === 'data')!.bytes[27]).toBe(1)
})

const sum = (numbers: readonly number[]) => numbers.reduce((total, n) => total + n, 0)
