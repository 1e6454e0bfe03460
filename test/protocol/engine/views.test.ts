import { describe, expect, test } from 'vitest'
import { PENDING, TAKEN } from '../../../src/protocol/engine/engine.js'
import { Harness, type Member } from './harness.js'

const views = ({ log }: Member) => log.filter(line => line.startsWith('view'))

describe('joining', () => {
  test('a process that finds no group founds one; a later process joins it', () => {
    const net = new Harness()
    const [a] = net.start('a')
    net.until(() => a.view === 'a')
    const [b] = net.start('b')
    net.until(() => a.view === 'a b' && b.view === 'a b')
    expect(a.log).toEqual(['view 1: a', 'view 2: a b'])
    expect(b.log).toEqual(['view 2: a b'])
  })

  test('several processes that join at once enter in one view', () => {
    const net = new Harness()
    const [a] = net.group('a')
    const late = net.start('b', 'c', 'd', 'e')
    net.until(() => late.every(({ view }) => view !== ''))
    net.run(500)
    // Two of them vote in the first of these views, four in the second, all in the third.
    expect(views(a)).toEqual([2, 3, 4].map(id => `view ${id}: a b c d e`))
    for (const member of late) expect(member.log).toEqual(views(a))
  })

  test('they enter in one view also if one of them answers slowly', () => {
    const net = new Harness()
    const [a] = net.group('a')
    net.copies = ({ from, is }) => (from === 'e' && is === 'willing' ? [60] : [0])
    net.start('b', 'c', 'd', 'e')
    net.until(() => a.view !== 'a')
    expect(a.view.split(' ').sort()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  test('the coordinator does not wait long for a joiner that does not answer', () => {
    const net = new Harness()
    const [a] = net.group('a')
    net.loses = ({ from, is }) => from === 'c' && is === 'willing'
    net.start('b', 'c')
    const ms = net.until(() => a.view !== 'a')
    expect(a.view).toBe('a b')
    expect(ms).toBeLessThan(400)
  })

  test.each([1, 2, 3, 4, 5])('several processes that start together found one group (seed %i)', seed => {
    const net = new Harness({ seed })
    const members = net.start('a', 'b', 'c', 'd')
    net.until(() => members.every(({ view }) => view.split(' ').length === 4))
    const ids = new Set(members.map(({ engine, view }) => `${view} ${engine.counters.views > 0}`))
    expect(ids.size).toBe(1)
  })

  test('a group forms though control messages are lost', () => {
    const net = new Harness({ seed: 3 })
    net.loses = () => net.random() < 0.3 * 2 ** 32
    const members = net.start('a', 'b', 'c', 'd')
    net.until(() => members.every(({ view }) => view.split(' ').length === 4))
    expect(new Set(members.map(({ view }) => view)).size).toBe(1)
  })

  test('a joiner with the name of a live member is refused, and the member continues', () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    const [second] = net.start('b')
    net.until(() => second.isClosed)
    expect(second.log).toEqual(['closed ERR_TUTTI_NAME'])
    a.send('still here')
    net.until(() => b.log.length > 0)
    expect(b.log).toEqual(['a: still here'])
  })

  test('of two joiners with one name the first is admitted and the other refused', () => {
    const net = new Harness()
    const [a] = net.group('a')
    const twins = net.start('b', 'b')
    net.until(() => twins.some(({ isClosed }) => isClosed) && twins.some(({ view }) => view === 'a b'))
    net.run(500)
    expect(a.view).toBe('a b')
    expect(twins.map(({ log }) => log.at(-1)).toSorted()).toEqual(['closed ERR_TUTTI_NAME', 'view 2: a b'])
  })

  test('the group uses the largest packets that every member can send', () => {
    const net = new Harness({ config: { packetBytes: 1400 } })
    const [a, b] = net.group('a', 'b')
    const packetBytes = () => a.engine.view.packetBytes
    expect(packetBytes()).toBe(1400)
    const [c] = net.startWith({ packetBytes: 1000 }, 'c')
    net.until(() => c.voters === 3)
    expect(packetBytes()).toBe(1000)
    const received = (member: Member) => member.log.filter(line => line.endsWith('50000 bytes'))
    for (const sender of [a, b, c]) sender.send('x'.repeat(50_000))
    net.until(() => [a, b, c].every(member => received(member).length === 3))
    expect(Math.max(...net.sent.filter(({ is }) => is === 'data').map(({ bytes }) => bytes.length))).toBe(1000)
    c.leave(net.nowMs)
    net.until(() => a.view === 'a b')
    expect(packetBytes()).toBe(1400)
    a.send('x'.repeat(50_000))
    net.until(() => received(b).length === 4)
    expect(net.check(true)).toEqual([])
  })

  test('a joiner with small packets founds a group that others can join', () => {
    const net = new Harness({ config: { packetBytes: 1400 } })
    const [a] = net.startWith({ packetBytes: 600 }, 'a')
    net.until(() => a.view === 'a')
    net.start('b')
    net.until(() => a.view === 'a b')
    expect(a.engine.view.packetBytes).toBe(600)
  })
})

describe('leaving', () => {
  test('the others agree on a view without the leaver, which closes without an error', () => {
    const net = new Harness()
    const [a, b, c] = net.group('a', 'b', 'c')
    b.leave(net.nowMs)
    net.until(() => b.isClosed && a.view === 'a c' && c.view === 'a c')
    expect(b.log).toEqual(['closed'])
    expect(a.log).toEqual([expect.stringMatching(/^view \d: a c$/)])
    expect(c.log).toEqual(a.log)
  })

  test('the coordinator may leave, and its successor admits joiners', () => {
    const net = new Harness()
    const [a, b, c] = net.group('a', 'b', 'c')
    a.leave(net.nowMs)
    net.until(() => a.isClosed && b.view === 'b c' && c.view === 'b c')
    const [d] = net.start('d')
    net.until(() => [b, c, d].every(({ view }) => view === 'b c d'))
    expect(a.log).toEqual(['closed'])
  })

  test('all members may leave at once', () => {
    const net = new Harness()
    const members = net.group('a', 'b', 'c')
    for (const member of members) member.leave(net.nowMs)
    net.until(() => members.every(({ isClosed }) => isClosed))
    for (const member of members) expect(member.log.at(-1)).toBe('closed')
  })

  test('the last message of a leaver reaches all, though no copy arrived at first', () => {
    const net = new Harness()
    const [a, b, c] = net.group('a', 'b', 'c')
    net.loses = packet => packet.is === 'data'
    b.send('goodbye')
    b.leave(net.nowMs)
    net.run(200)
    expect(b.isClosed).toBe(false)
    net.loses = () => false
    net.until(() => b.isClosed && a.view === 'a c' && c.view === 'a c')
    for (const { log } of [a, c]) expect(log).toEqual(['b: goodbye', expect.stringMatching(/^view \d: a c$/)])
  })

  test('a member leaves though packets are lost', () => {
    const net = new Harness({ seed: 5 })
    const [a, b, c] = net.group('a', 'b', 'c')
    net.loses = () => net.random() < 0.3 * 2 ** 32
    a.leave(net.nowMs)
    net.until(() => a.isClosed && b.view === 'b c' && c.view === 'b c')
    expect(a.log).toEqual(['closed'])
  })

  test('a process that joins under the name of a former member is a new member', () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    b.leave(net.nowMs)
    net.until(() => b.isClosed)
    const [again] = net.start('b')
    net.until(() => again.view === 'a b' && a.view === 'a b')
    again.send('back')
    net.until(() => a.log.includes('b: back'))
    expect(views(a)).toHaveLength(2)
  })
})

describe('a change of views', () => {
  test('separates the same messages at all members', { tags: 'slow' }, () => {
    const net = new Harness({ seed: 2 })
    const members = net.group('a', 'b', 'c')
    net.loses = () => net.random() < 0.1 * 2 ** 32
    const [d] = net.start('d')
    for (let i = 0; [...members, d].some(({ view }) => view !== 'a b c d'); i++) {
      for (const member of members) member.send(`${i}`)
      net.run(1)
    }
    for (const member of [...members, d]) member.send('last')
    net.until(() => [...members, d].every(({ log }) => log.filter(line => line.endsWith('last')).length === 4))
    const histories = members.map(({ log }) => {
      const at = log.findIndex(line => line.startsWith('view'))
      // Order between senders is free; between the views it is not.
      const messages = (lines: string[]) => lines.filter(line => line !== 'drain').toSorted()
      return { before: messages(log.slice(0, at)), view: log[at], after: messages(log.slice(at + 1)) }
    })
    expect(histories[1]).toEqual(histories[0])
    expect(histories[2]).toEqual(histories[0])
    expect(d.log.slice(1).toSorted()).toEqual(histories[0].after)
  })

  test('a message that the old view took in part is sent whole in the new one, once', () => {
    const net = new Harness()
    const [a, b, c] = net.group('a', 'b', 'c')
    // The window stays closed: the message cannot be finished in this view.
    net.loses = ({ is, from }) => from === 'c' && (is === 'report' || is === 'beat')
    expect(a.send(new Uint8Array(200_000))).toBe(PENDING)
    net.run(50)
    expect(b.log).toEqual([])
    const [d] = net.start('d')
    net.until(() => a.view === 'a b c d')
    net.loses = () => false
    net.until(() => [a, b, c, d].every(({ log }) => log.includes('a: 200000 bytes')))
    net.run(500)
    for (const { log } of [a, b, c, d]) {
      expect(log.filter(line => line.startsWith('a:'))).toHaveLength(1)
      expect(log.indexOf('a: 200000 bytes')).toBeGreaterThan(log.findIndex(line => line.endsWith('a b c d')))
    }
    expect(a.log.filter(line => line === 'packed')).toHaveLength(1)
  })

  test('a message that is sent during a view change waits for the new view', () => {
    const net = new Harness()
    const [a, b] = net.group('a', 'b')
    net.loses = packet => packet.is === 'decide'
    const [c] = net.start('c')
    net.until(() => net.sent.some(packet => packet.is === 'decide'))
    expect(b.send('held back')).not.toBe(TAKEN)
    net.loses = () => false
    net.until(() => b.log.includes('drain'))
    expect(b.view).toBe('a b c')
    expect(b.send('goes out')).toBe(TAKEN)
    net.until(() => c.log.includes('b: goes out'))
    expect(a.log).not.toContain('b: held back')
  })
})
