import type { Group, Waiting } from 'tutti'
import { type Export, type ExportStream, exportTo } from 'tutti/export'
import { SeededRandom, type Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { ExportBacklog } from '../../src/integrations/export/backlog.js'
import { HERE, THERE } from '../setup/namesakes.js'
import { TestStream } from '../setup/test-stream.js'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { SOAK } from '../tier.js'
import { allowWarnings, guardedLogger } from '../warnings/warnings.js'

let sim: Simulation
let stream: TestStream
beforeEach(() => {
  sim = newWorld()
  stream = new TestStream(sim)
})

const SAFE = { order: 'total', safe: true } as const

/** The safe messages in total order that a member has received. */
function received(group: Group): string[] {
  const texts: string[] = []
  group.on('message', message => {
    if (message.order === 'total' && message.safe) texts.push(message.text())
  })
  return texts
}

const openAll = (groups: readonly Group[]): Export[] => groups.map(group => exportTo(group, stream))

describe('an export', () => {
  test.each(['last', 'append'] as const)('reports once that it waits for a stream whose `%s` hangs', async method => {
    const [group] = await membersOf(sim, ['a'])
    const waits: Waiting[] = []
    group.on('waiting', wait => waits.push(wait))
    stream[method] = () => new Promise<never>(() => {})
    exportTo(group, stream)
    await sim.until(group.send('order', SAFE))
    await sim.run(6_000)
    expect(waits).toMatchObject([{ reason: 'callback', remedy: expect.stringContaining('the export to test') }])
  })

  test('has each message once and in order, with its sender', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const all = received(groups[1])
    const exports = openAll(groups)
    for (let i = 0; i < 50; i++) {
      for (const group of groups) void group.send(`${group.self.name}${i}`, SAFE)
      await sim.run(5)
    }
    await sim.runUntil(() => all.length === 150)
    await sim.until(Promise.all(exports.map(each => each.flush())))
    expect(stream.texts).toEqual(all)
    expect(stream.messages.every(({ from, data }) => Buffer.from(data).toString().startsWith(from))).toBe(true)
  })

  test.each(['group', 'channel'])('of a %s gets the messages that a loop reads, or has yet to read', async kind => {
    const [group] = await membersOf(sim, ['a'])
    const source = kind === 'group' ? group : group.channel('orders')
    await sim.until(source.send('unread', SAFE))
    const own = exportTo(source, stream)
    const read: string[] = []
    const reading = (async () => {
      for await (const event of source) {
        if (event.type === 'message' && read.push(event.text()) === 3) break
        await sim.sleep(1_000)
      }
    })()
    for (const text of ['apples', 'pears']) await sim.until(source.send(text, SAFE))
    await sim.until(own.flush(), 500)
    expect(stream.texts).toEqual(['unread', 'apples', 'pears'])
    await sim.until(reading)
    expect(read).toEqual(stream.texts)
  })

  test('gets the messages of a member with `receive: false`', async () => {
    const group = await sim.join('orders', { name: 'a', servers: 1, receive: false })
    const own = exportTo(group, stream)
    await sim.until(group.send('apples', SAFE))
    await sim.until(own.flush())
    expect(stream.texts).toEqual(['apples'])
  })

  test('gets old and new messages in order while a slow loop replays the log', async () => {
    const start = () => sim.join('orders', { name: 'a', servers: 1, log: { dir: 'a' } })
    const texts = Array.from({ length: 30 }, (_, i) => `${i}`)
    const before = (await start()).on('message', () => {})
    for (const text of texts.slice(0, 15)) await sim.until(before.send(text))
    sim.crash('a')
    const group = await start()
    const own = exportTo(group, stream)
    void (async () => {
      for await (const _ of group) await sim.sleep(50)
    })()
    for (const text of texts.slice(15)) await sim.until(group.send(text))
    await sim.run(3_000)
    await sim.until(own.flush())
    expect(stream.texts).toEqual(texts)
  })

  test.each(Array.from({ length: SOAK ? 10 : 4 }, (_, i) => i))(
    'goes on exactly where a crashed exporter has stopped, seed %i',
    { tags: 'slow' },
    async seed => {
      const random = new SeededRandom(seed)
      const groups = await membersOf(sim, ['a', 'b', 'c', 'd', 'e'])
      const all = received(groups[4])
      const exports = openAll(groups)
      for (const crashed of ['a', 'b', '']) {
        for (let i = 0; i < 40 + (random.next() % 20); i++) {
          for (const group of groups.slice(2)) void group.send(`${group.self.name} ${crashed} ${i}`, SAFE)
          await sim.run(random.next() % 5)
        }
        if (crashed !== '') sim.crash(crashed, { isSilent: random.next() % 2 === 0 })
      }
      await sim.run(2_000)
      await sim.until(exports[4].flush())
      expect(all.length).toBeGreaterThan(300)
      expect(stream.texts).toEqual(all)
    },
  )

  test('hands messages that the stream has not accepted to members that join later', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b'])
    const all = received(groups[0])
    openAll(groups)
    stream.isDown = true
    for (let i = 0; i < 600; i++) await sim.until(groups[0].send(`early ${i}`, SAFE))
    const late = await sim.join('orders', { name: 'c', packetBytes: 512 })
    const last = exportTo(late, stream)
    await sim.until(groups[1].send('late', SAFE))
    await sim.until(last.ready)
    for (const group of groups) await sim.until(group.leave())
    stream.isDown = false
    await sim.until(last.flush())
    expect(all).toHaveLength(601)
    expect(stream.texts).toEqual(all)
  })

  test('stays exact if the group excludes the exporter, which returns', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const all = received(groups[1])
    const exports = openAll(groups)
    await sim.until(groups[0].send('before', SAFE))
    const heal = sim.partition(['a'], ['b', 'c'])
    const lost = groups[0].send('lost', SAFE).catch(({ code }) => code)
    for (let i = 0; i < 100; i++) await sim.until(groups[1].send(`without a ${i}`, SAFE))
    heal()
    expect(await sim.until(lost)).toBe('ERR_TUTTI_EXCLUDED')
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 3))
    await sim.until(groups[0].send('again', SAFE))
    await sim.until(exports[1].flush())
    for (const group of groups.slice(1)) await sim.until(group.leave())
    await sim.until(groups[0].send('alone', SAFE))
    await sim.until(exports[0].flush())
    expect(stream.texts).toEqual([...all, 'alone'])
  })

  test('writes nothing without a quorum, and goes on with it', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const exports = openAll(groups)
    await sim.until(groups[0].send('with', SAFE))
    await sim.until(exports[0].flush())
    const heal = sim.partition(['a'], ['b'], ['c'])
    const waiting = groups[0].send('without', SAFE)
    await sim.run(3_000)
    expect(stream.texts).toEqual(['with'])
    heal()
    await sim.until(waiting)
    await sim.until(exports[0].flush())
    expect(stream.texts).toEqual(['with', 'without'])
  })

  test('goes on after two groups have merged', { tags: 'slow' }, async () => {
    const heal = sim.partition(['a'], ['b'])
    const groups = [await sim.join('orders', { name: 'a' }), await sim.join('orders', { name: 'b' })]
    const logs = groups.map(listen)
    const exports = openAll(groups)
    for (const group of groups) await sim.until(group.send(`${group.self.name} alone`, SAFE))
    heal()
    await sim.runUntil(() => logs.some(log => log.includes('merged: lost')))
    await sim.runUntil(() => groups.every(({ view }) => view.members.length === 2))
    const all = received(groups[0])
    await sim.until(Promise.all(exports.map(each => each.ready)))
    for (let i = 0; i < 20; i++) for (const group of groups) await sim.until(group.send(`${group.self.name}${i}`, SAFE))
    await sim.until(Promise.all(exports.map(each => each.flush())))
    expect(all).toHaveLength(40)
    expect(stream.texts.slice(-40)).toEqual(all)
    expect(new Set(stream.texts).size).toBe(stream.texts.length)
  })

  test('of a channel has only its messages, and begins with a promised group', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    listen(a)
    const exports = [a, b].map(group => exportTo(Promise.resolve(group.channel('sales')), stream))
    await sim.run(10)
    await sim.until(a.channel('sales').send('sale', SAFE))
    await sim.until(a.send('other', SAFE))
    await sim.until(exports[1].flush())
    expect(stream.texts).toEqual(['sale'])
    for (const each of exports) each.close()
    await sim.until(a.channel('sales').send('after', SAFE))
    await sim.run(100)
    expect(stream.texts).toEqual(['sale'])
  })

  test('of a channel takes no message of another one with the same tag from a log', { tags: 'slow' }, async () => {
    const start = (name: string) => sim.join('orders', { name, packetBytes: 512, log: { dir: name } })
    const groups = [await start('a'), await start('b')]
    const channels = [HERE, THERE].map((name, i) => groups[i].channel(name).on('message', () => {}))
    for (const text of ['1', '2'.repeat(2_000)])
      for (const channel of channels) await sim.until(channel.send(`${channel.name} ${text}`))
    // It gets its log from one of the others.
    const late = exportTo((await start('c')).channel(THERE), stream)
    await sim.until(late.ready)
    for (const group of groups) await sim.until(group.leave())
    await sim.until(late.flush())
    expect(stream.texts).toEqual([`${THERE} 1`, `${THERE} ${'2'.repeat(2_000)}`])
  })

  test('survives a crash of all members that keep logs', { tags: 'slow' }, async () => {
    const names = ['a', 'b', 'c']
    const options = (name: string) => ({ name, expect: 3, packetBytes: 512, log: { dir: name } })
    const start = () => Promise.all(names.map(name => sim.join('orders', options(name))))
    stream.isDown = true
    const groups = await start()
    const all = received(groups[0])
    openAll(groups)
    for (let i = 0; i < 20; i++) await sim.until(groups[0].send(`${i}`, { durable: true }))
    for (const name of names) sim.crash(name, { losesPower: true })
    stream.isDown = false
    const exports = openAll(await start())
    await sim.run(500)
    await sim.until(exports[0].flush())
    expect(all).toHaveLength(20)
    expect(stream.texts).toEqual(all)
  })
})

describe('an export that fails', () => {
  const failuresOf = (each: Export): string[] => {
    const failures: string[] = []
    each.on('failed', ({ message }) => failures.push(message))
    return failures
  }

  describe('because the others have restarted without the backlog of a stalled member', () => {
    /** @param isTaken  the stream takes the backlog while c stalls */
    async function stall(isTaken = false) {
      const start = (name: string) => sim.join('orders', { name, servers: 3, quorumMin: 2, logger: guardedLogger() })
      const groups = [...(await Promise.all([...'ab'].map(start))), await start('c')]
      const append: ExportStream['append'] = messages =>
        isTaken ? sim.sleep(1_500).then(() => stream.append(messages)) : new Promise(() => {})
      const slow = { name: stream.name, last: () => stream.last(), append }
      const exports = groups.map((group, i) => exportTo(group, i < 2 ? slow : stream))
      await sim.until(Promise.all(exports.map(each => each.ready)))
      await sim.run(3_000)
      const failures = exports.map(failuresOf)[2]
      await sim.until(groups[0].send('order', SAFE))
      await sim.run(50)
      const flushed = exports[2].flush().then(
        () => 'resolved',
        ({ code }) => code,
      )
      sim.pause('c', 10_000)
      await sim.run(2_000)
      for (const name of 'ab') sim.crash(name)
      const restarted = await Promise.all([...'ab'].map(start))
      openAll(restarted)
      return { a: restarted[0], flushed, failures, own: exports[2] }
    }

    beforeEach(() => allowWarnings('TUTTI_STATE_DISCARDED'))

    test.each([true, false])('rejects `flush`, and goes on (later messages: %s)', async hasLater => {
      const { a, flushed, failures, own } = await stall()
      if (hasLater) await sim.until(a.send('later', SAFE))
      expect(await sim.until(flushed)).toBe('ERR_TUTTI_FATE_UNKNOWN')
      await sim.until(own.flush())
      await sim.until(
        a
          .send('last', SAFE)
          .then(() => sim.sleep(100))
          .then(() => own.flush()),
      )
      expect(failures.at(-1)).toContain('may lack messages that only this member still had')
      expect(stream.texts).toEqual(hasLater ? ['later', 'last'] : ['last'])
    })

    test('reports it also if the stream has a later message that this member has never received', () => {
      let losses = 0
      const backlog = new ExportBacklog(1_000, () => losses++)
      const add = (token: bigint) => backlog.add({ token, from: 'a', data: new Uint8Array() })
      for (const token of [1n, 2n]) add(token)
      backlog.markInherited()
      add(100n)
      backlog.store(100n)
      add(101n)
      backlog.markInherited()
      expect(losses).toBe(0)
      backlog.store(200n)
      expect(losses).toBe(1)
    })

    test('reports nothing if the stream has taken the backlog in time', { tags: 'slow' }, async () => {
      const { flushed, failures } = await stall(true)
      expect([await sim.until(flushed), failures, stream.texts]).toEqual(['resolved', [], ['order']])
    })
  })

  test('reports it once, and tries again', { tags: 'slow' }, async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    const own = exportTo(a, stream)
    const failures = failuresOf(own)
    stream.failure = new Error('read only')
    for (const text of ['1', '2', '3']) await sim.until(a.send(text, SAFE))
    await expect.poll(async () => sim.run(10).then(() => failures)).toEqual(['read only'])
    stream.failure = undefined
    await expect.poll(async () => sim.run(10).then(() => stream.texts)).toEqual(['1', '2', '3'])
    expect(failures).toHaveLength(1)
  })

  test.each([undefined, { safe: true }, { order: 'total' }])('rejects `flush` after a message with %j', async how => {
    const [a] = await membersOf(sim, ['a'])
    const own = exportTo(a, stream)
    const failures = failuresOf(own)
    await sim.until(own.ready)
    await sim.until(a.send('exported', SAFE))
    for (const text of ['skipped', 'skipped too']) await sim.until(a.send(text, how))
    const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining("order: 'total' and safe: true") }
    const flushes = await sim.until(Promise.allSettled([own.flush(), own.flush()]))
    expect(flushes).toMatchObject([{ reason: refusal }, { reason: refusal }])
    expect([stream.texts, failures]).toEqual([['exported'], [refusal.message]])
    await sim.until(own.flush())
  })

  test('drops the oldest messages if the backlog is full, and rejects `flush` once', async () => {
    const [a] = await membersOf(sim, ['a'])
    const own = exportTo(a, stream, { backlogBytesMax: 10_000 })
    const failures = failuresOf(own)
    stream.isDown = true
    for (let i = 0; i < 100; i++) await sim.until(a.send(`${i}`.padEnd(800), SAFE))
    stream.isDown = false
    await expect(sim.until(own.flush())).rejects.toMatchObject({ code: 'ERR_TUTTI_OVERFLOW' })
    await sim.until(own.flush())
    expect(stream.texts.map(Number)).toEqual(Array.from({ length: 10 }, (_, i) => 90 + i))
    expect(failures).toEqual([expect.stringContaining('oldest ones are dropped')])
  })

  test.each([
    ['has lost messages', true, 'ERR_TUTTI_FATE_UNKNOWN'],
    ['removes messages on purpose', false, 'flushed'],
  ])('goes on behind a stream that %s', async (_, isLastExact, outcome) => {
    const groups = await membersOf(sim, ['a', 'b'])
    const exports = openAll(groups)
    const failures = exports.map(failuresOf)
    const flushAll = () => sim.until(Promise.allSettled(exports.map(each => each.flush())))
    for (const text of ['1', '2']) await sim.until(groups[0].send(text, SAFE))
    await flushAll()
    stream.isLastExact = isLastExact
    stream.goBack(1)
    await sim.until(groups[0].send('3', SAFE))
    await sim.run(1)
    expect((await flushAll()).map(({ reason }) => reason?.code ?? 'flushed')).toEqual([outcome, outcome])
    expect([stream.texts, failures.flat().length]).toEqual([['1', '3'], isLastExact ? 2 : 0])
  })

  test('expects no entry for a token that the writer has only passed', () => {
    const [backlog, copy] = [1, 2].map(() => new ExportBacklog(1_000))
    backlog.store(1n)
    backlog.pass(2n)
    backlog.skip(3n)
    copy.restore(Buffer.concat([...backlog.snapshot(3n)]), true)
    expect([backlog, copy]).toMatchObject(Array(2).fill({ stored: 3n, written: 1n }))
  })

  test('loses no message in silence if the stream is ahead of the group', async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    stream.messages.push({ token: 2n ** 60n, from: 'z', data: Buffer.from('of another group') })
    const failures = failuresOf(exportTo(a, stream))
    await sim.until(a.send('mine', SAFE))
    await sim.runUntil(() => failures.length > 0)
    expect(failures).toEqual([expect.stringContaining('Use another stream')])
  })

  test.each([
    [0, 'keeps refusing'],
    [undefined, 'must return the number'],
  ])('reports a stream whose append returns %s, and ends flush with the member', async (result, text) => {
    const [a] = await membersOf(sim, ['a'])
    const own = exportTo(a, { name: 'odd', last: async () => 0n, append: async () => result as number })
    const failures = failuresOf(own)
    await sim.until(a.send('mine', SAFE))
    const flushed = own.flush().catch(({ code }) => code)
    await sim.runUntil(() => failures.length > 0)
    expect(failures).toEqual([expect.stringContaining(text)])
    await sim.until(a.leave())
    expect(await sim.until(flushed)).toBe('ERR_TUTTI_LEFT')
  })

  test('reports a group that cannot be joined', async () => {
    const own = exportTo(Promise.reject(new Error('no network')), stream)
    const failures = failuresOf(own)
    await expect(own.ready).rejects.toThrow('no network')
    expect(failures).toEqual(['no network'])
  })
})
