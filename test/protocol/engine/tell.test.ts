import { describe, expect, test } from 'vitest'
import type { EngineConfig } from '../../../src/protocol/contract/config.js'
import { newCounters } from '../../../src/protocol/contract/counters.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import { DirectStreams } from '../../../src/protocol/engine/direct-streams.js'
import { PENDING, REFUSED, TAKEN } from '../../../src/protocol/engine/engine.js'
import { RoundTrip } from '../../../src/protocol/multicast/round-trip.js'
import { streamTag } from '../../../src/protocol/view/direct-stream.js'
import { environmentOf } from '../../../src/protocol/view/environment.js'
import { ParkedBytes } from '../../../src/protocol/view/parked-bytes.js'
import { publish } from '../../../src/protocol/view/published.js'
import { BODY_CHECKED, flagsOf, kindOf, TELL } from '../../../src/wire/header.js'
import { SEAL_BYTES } from '../../../src/wire/sealed.js'
import { STATUS_MS } from '../../../src/wire/timing.js'
import { packet } from '../../wire/reference.js'
import { Harness } from './harness.js'

test.each([
  ['with a seal', { overheadBytes: SEAL_BYTES }, 0],
  ['without a seal', {}, BODY_CHECKED],
  ['with a seal and `payloadChecksum`', { overheadBytes: SEAL_BYTES, checkBodies: true }, BODY_CHECKED],
])('the checksum of a tell covers its body only where that adds something: %s', (_name, config, flag) => {
  const net = new Harness({ config })
  const [a, b] = net.group('a', 'b')
  a.send('psst', b)
  net.until(() => b.log.length > 0)
  const tells = net.sent.filter(({ bytes }) => kindOf(bytes, 0) === TELL)
  expect(tells.map(({ bytes }) => flagsOf(bytes, 0) & BODY_CHECKED)).toEqual([flag])
})

test('a message to one member reaches no other', () => {
  const net = new Harness()
  const [a, b, c] = net.group('a', 'b', 'c')
  expect(a.send('psst', b)).toBe(TAKEN)
  net.until(() => b.log.length > 0)
  net.run(50)
  expect(b.log).toEqual(['a to me: psst'])
  expect([a.log, c.log]).toEqual([[], []])
})

test('a member may send to itself', () => {
  const net = new Harness()
  const [a] = net.group('a')
  const message = new TextEncoder().encode('note')
  expect(a.send(message, a)).toBe(TAKEN)
  message.fill(0)
  net.run(2)
  expect(a.log).toEqual(['a to me: note'])
})

test('the window also closes on a member that sends to itself and does not read', () => {
  const net = new Harness()
  const [a] = net.group('a')
  a.isReading = false
  let taken = 0
  while (taken < 20_000 && a.send('x'.repeat(100), a) === TAKEN) taken++
  expect(taken).toBeLessThan(20_000)
  net.run(2)
  a.read()
  net.until(() => a.log.includes('drain'))
})

test('two members that send to each other under loss deliver everything once, in order', { tags: 'slow' }, () => {
  const net = new Harness({ seed: 6 })
  const [a, b] = net.group('a', 'b')
  net.loses = () => net.random() < 0.3 * 2 ** 32
  const count = 100
  for (let i = 0; i < count; i++) {
    a.send(`${i}`, b)
    b.send(`${i}`, a)
    net.run(1)
  }
  net.until(() => a.log.length === count && b.log.length === count)
  net.run(500)
  expect(b.log).toEqual(Array.from({ length: count }, (_, i) => `a to me: ${i}`))
  expect(a.log).toEqual(Array.from({ length: count }, (_, i) => `b to me: ${i}`))
})

test('a stream to one member continues through view changes', { tags: 'slow' }, () => {
  const net = new Harness({ seed: 7 })
  const [a, b] = net.group('a', 'b')
  net.loses = () => net.random() < 0.2 * 2 ** 32
  const [c] = net.start('c')
  let sent = 0
  while (c.view !== 'a b c') {
    a.send(`${sent++}`, b)
    net.run(1)
  }
  c.leave(net.nowMs)
  while (!c.isClosed) {
    a.send(`${sent++}`, b)
    net.run(1)
  }
  const told = () => b.log.filter(line => line.startsWith('a to me'))
  net.until(() => told().length === sent)
  expect(told()).toEqual(Array.from({ length: sent }, (_, i) => `a to me: ${i}`))
})

test('a leaver stays until its messages to single members have arrived', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  net.loses = ({ is }) => is === 'tell'
  a.send('my last will', b)
  a.leave(net.nowMs)
  net.run(100)
  expect(a.isClosed).toBe(false)
  net.loses = () => false
  net.until(() => a.isClosed)
  expect(b.log).toContain('a to me: my last will')
})

describe('the window of a stream to one member', () => {
  test('closes on a member that does not read, and opens again', () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    b.isReading = false
    const taken = a.fill(b)
    expect(a.send('refused', b)).toBe(REFUSED)
    net.run(300)
    expect(b.unread.flatMap(each => each.messages()).length).toBeGreaterThanOrEqual(taken - 1)
    b.read()
    net.until(() => a.log.includes('drain'))
    expect(a.send('taken', b)).toBe(TAKEN)
  })

  test('opens though the only report of it was lost', { tags: 'slow' }, () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    b.isReading = false
    net.closeWindow(a, b)
    net.run(4 * STATUS_MS)
    a.log.length = 0
    let lost = 0
    net.loses = ({ from, is }) => from === 'b' && is === 'report' && lost++ === 0
    b.read()
    net.until(() => a.log.includes('drain'))
    expect(lost).toBeGreaterThan(0)
  })

  test('opens though that report was lost before the sender had to wait', () => {
    const probe = new Harness()
    const [x, y] = probe.group('a', 'b')
    y.isReading = false
    const room = x.fill(y)
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    b.isReading = false
    // The last message that the window took there had to wait for room.
    for (let i = 1; i < room; i++) expect(a.send(`filling ${i}`.padEnd(100, '.'), b)).toBe(TAKEN)
    net.run(4 * STATUS_MS)
    a.fill(b)
    net.run(1)
    let lost = 0
    net.loses = ({ from, is }) => from === 'b' && is === 'report' && lost++ === 0
    b.read()
    net.until(() => a.log.includes('drain'))
  })

  test('lets a larger message through in parts', { tags: 'slow' }, () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    expect(a.send(new Uint8Array(1_000_000), b)).toBe(PENDING)
    net.until(() => a.log.includes('packed') && b.log.length > 0)
    expect(b.log).toEqual(['a to me: 1000000 bytes'])
  })
})

test('a packet that is echoed on its own stream does not enter the stream of the other direction', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  const tag = streamTag(b.engine.self.incarnation, a.engine.self.incarnation, a.engine.view.lineage)
  const body = Uint8Array.from([0, 0, 0, 6, ...new TextEncoder().encode('echoed')])
  const header = { kind: 'tell', group: 'test', tag, rank: 0xffff, seq: 0xfffffff0, stable: 0xffffffef } as const
  b.arrive(packet({ ...header, first: 0, flags: 1 }, body), a.engine.self.endpoint)
  net.run(5)
  a.send('genuine', b)
  net.until(() => b.log.length > 0)
  expect(b.log).toEqual(['a to me: genuine'])
})

test('a late packet of another lineage does not enter the stream of the same two members', () => {
  const net = new Harness()
  const [a, b, c, d] = net.group('a', 'b', 'c', 'd')
  let old: Uint8Array | undefined
  net.loses = ({ is, from, bytes }) => {
    if (is === 'tell' && from === 'c') old ??= bytes.slice()
    return false
  }
  c.send('one', d)
  net.until(() => d.log.length > 0)
  // Their hosts die with them.
  for (const member of [a, b]) member.pausedUntilMs = Number.POSITIVE_INFINITY
  net.run(3_000)
  c.reform(net.nowMs)
  net.until(() => c.view === 'c d' && d.viewKey === c.viewKey)
  d.arrive(old!, c.engine.self.endpoint)
  net.run(5)
  c.send('two', d)
  net.run(100)
  expect(d.log.filter(line => line.includes('to me'))).toEqual(['c to me: one', 'c to me: two'])
})

test('a message to a member that has left is refused', () => {
  const net = new Harness()
  const [a, b] = net.group('a', 'b')
  b.leave(net.nowMs)
  net.until(() => a.view === 'a')
  expect(a.send('too late', b)).toBe(REFUSED)
})

test('two members whose streams have the same tag are distinguished by their endpoints', () => {
  const lineage = 'ab'.repeat(8)
  const peer = (name: string, incarnation: string, port: number) => {
    const endpoint = { address: '127.0.0.1', port }
    return {
      name,
      incarnation,
      endpoint,
      receiveBufferBytes: 212_992,
      packetBytes: 512,
      voter: true,
      state: 'none' as const,
      provider: null,
      hasLog: false,
    }
  }
  // Found by trying a hundred thousand incarnations.
  const self = peer('a', '5feceb66ffc86f38', 1)
  const [b, c] = [peer('b', '2fef3edfa9c8f6ca', 2), peer('c', '46d85a035c9613cd', 3)]
  const tag = streamTag(self.incarnation, b.incarnation, lineage)
  expect(streamTag(self.incarnation, c.incarnation, lineage)).toBe(tag)
  const outbox = new Outbox()
  const config = { group: 'g', packetBytes: 1_400, windowBytesMax: 1 << 20, random: () => 1 } as EngineConfig
  const environment = environmentOf(config, newCounters(), outbox, new ParkedBytes(Number.POSITIVE_INFINITY))
  const links = new DirectStreams({ ...environment, self, control: () => {} })
  const settings = {
    primary: true,
    checkBodies: false,
    messageBytesMax: 1 << 20,
    packetBytes: 1_400,
    forks: 0,
    era: 0,
    features: 0,
    quorumMin: 1,
    expect: 0,
    replaced: [],
    tokenBase: 0,
  }
  const view = {
    lineage,
    origin: lineage,
    id: 1,
    tag: 7,
    members: [self, b, c],
    ...settings,
    failureTimeoutMs: 600,
    slowMs: 0,
    continues: false,
    logged: false,
  }
  links.install(view, publish(view), new RoundTrip(view.members.length, config.random))
  for (const { incarnation, endpoint } of [b, c]) {
    expect(links.to(incarnation)?.peer.incarnation).toBe(incarnation)
    expect(links.of(tag, endpoint)?.peer.incarnation).toBe(incarnation)
  }
  expect(links.of(tag, { address: '127.0.0.2', port: 1 })).toBe(undefined)
})
