import { once } from 'node:events'
import { Readable, Writable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import { finished, pipeline } from 'node:stream/promises'
import {
  type Group,
  type GroupReadStream,
  type GroupWriteStream,
  type JoinOptions,
  pack,
  type TuttiError,
  type Waiting,
} from 'tutti'
import type { Simulation } from 'tutti/sim'
import { describe, expect, test, vi } from 'vitest'
import { ServiceChannel } from '../../src/runtime/service-channel.js'
import { IN_ORDER } from '../../src/runtime/traffic.js'
import { membersOf, newWorld, SMALL_WINDOW } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

const WINDOW = SMALL_WINDOW.windowBytesMax
const CONTENT = Buffer.from(Array.from({ length: 100_000 }, (_, i) => i % 251))

async function setUp(names = 'abc', options: JoinOptions = {}): Promise<[Simulation, ...Group[]]> {
  const sim = newWorld()
  return [sim, ...(await membersOf(sim, [...names], { failureTimeoutMs: 500, ...options }))]
}

/** The streams that arrive, unread. */
function collect(group: Pick<Group, 'createWriteStream'> & NodeJS.EventEmitter): GroupReadStream[] {
  const streams: GroupReadStream[] = []
  group.on('stream', stream => streams.push(stream))
  return streams
}

const contentAt = async (group: NodeJS.EventEmitter): Promise<Buffer> => buffer((await once(group, 'stream'))[0])
const outcomeOf = (stream: Readable | Writable): Promise<unknown> => finished(stream).catch(error => error)
const statesOf = ({ receivers }: GroupWriteStream): string[] =>
  receivers.map(({ member, state, reason }) => `${member.name}: ${state}${reason ? `, ${reason}` : ''}`)

describe('a stream', () => {
  test('carries its bytes and its meta to the other members', { tags: 'slow' }, async () => {
    const [sim, a, b, c] = await setUp()
    const [own, atB] = [collect(a), collect(b)]
    const contents = Promise.all([contentAt(b), contentAt(c)])
    const writer = a.createWriteStream({ name: 'image.iso', changed: new Date(5) })
    await sim.until(pipeline(Readable.from([CONTENT.subarray(0, 7), CONTENT.subarray(7)]), writer))
    expect((await contents).map(content => content.equals(CONTENT))).toEqual([true, true])
    expect([atB[0].from, atB[0].meta]).toEqual([a.self, { name: 'image.iso', changed: new Date(5) }])
    expect(own).toEqual([])
    expect(writer.bytesWritten).toBe(CONTENT.length)
    expect(writer.receivers).toEqual(
      [b, c].map(({ self }) => ({ member: self, state: 'done', bytesRead: CONTENT.length })),
    )
  })

  test('may be empty, or have no receiver', async () => {
    const [sim, a, b] = await setUp('ab')
    const content = contentAt(b)
    await sim.until(finished(a.createWriteStream().end()))
    expect(await content).toHaveLength(0)
    await sim.until(b.leave())
    const writer = a.createWriteStream().end(CONTENT)
    await sim.until(finished(writer))
    expect(writer.receivers).toEqual([])
  })

  test('stays on its channel, and is discarded without a listener', { tags: 'slow' }, async () => {
    const [sim, a, b, c] = await setUp()
    const [onGroup, content] = [collect(c), contentAt(b.channel('files'))]
    const writer = a.channel('files').createWriteStream().end(CONTENT)
    await sim.until(finished(writer))
    expect((await content).equals(CONTENT)).toBe(true)
    expect(onGroup).toEqual([])
    expect(statesOf(writer)).toEqual(['b: done', 'c: discarded'])
  })

  test('is not sent any further once nobody reads it', { tags: 'slow' }, async () => {
    const [sim, a] = await setUp()
    const before = a.stats().bytesOut
    await sim.until(finished(a.createWriteStream().end(CONTENT)))
    expect(a.stats().bytesOut - before).toBeLessThan(2 * WINDOW)
  })

  test('does not reach a later joiner', { tags: 'slow' }, async () => {
    const [sim, a, b] = await setUp('ab')
    const atB = collect(b)
    const writer = a.createWriteStream().end(CONTENT)
    await sim.run(50)
    const atC = collect(await sim.join('orders', { name: 'c', packetBytes: 512 }))
    const content = buffer(atB[0])
    await sim.until(finished(writer))
    expect((await content).equals(CONTENT)).toBe(true)
    expect([atC, statesOf(writer)]).toEqual([[], ['b: done']])
  })

  test('waits for a member of its view whose join has not resolved', async () => {
    const [sim, a] = await setUp('a')
    const content = sim.join('orders', { name: 'b', expect: 3, packetBytes: 512 }).then(contentAt)
    await sim.runUntil(() => a.view.members.length === 2)
    const writer = a.createWriteStream().end(CONTENT)
    await sim.run(200)
    await sim.join('orders', { name: 'c', packetBytes: 512 })
    expect((await sim.until(content)).equals(CONTENT)).toBe(true)
    await sim.until(finished(writer))
  })

  test('is in no log', { tags: 'slow' }, async () => {
    const [sim, a, b] = await setUp('ab', { log: { dir: 'log' } })
    const indexes: unknown[] = []
    b.on('message', ({ index }) => indexes.push(index))
    const content = contentAt(b)
    await sim.until(a.send('before').then(() => finished(a.createWriteStream().end(CONTENT))))
    await sim.until(a.send('after'))
    await sim.run(20)
    expect((await content).equals(CONTENT)).toBe(true)
    expect(indexes).toEqual([1, 2])
  })

  test('fits into small messages', async () => {
    const [sim, a, b] = await setUp('ab', { limits: { messageBytesMax: 64 } })
    const content = contentAt(b)
    await sim.until(finished(a.createWriteStream().end(CONTENT.subarray(0, 3_000))))
    expect((await content).equals(CONTENT.subarray(0, 3_000))).toBe(true)
    const writer = a.createWriteStream().on('error', () => {})
    const failure = contentAt(b).catch(error => error.message)
    await sim.run(20)
    writer.destroy(new Error('ä'.repeat(100)))
    expect(await sim.until(failure)).toBe(`a has aborted its stream: ${'ä'.repeat(10)}`)
  })
})

describe('a reader that does not read', () => {
  test('stops the writer after one window, is named, and holds up no message or other stream', {
    tags: 'slow',
  }, async () => {
    const [sim, a, b, c] = await setUp()
    const waits: Waiting[] = []
    const messages: string[] = []
    a.on('waiting', waiting => waits.push(waiting)).on('message', () => {})
    b.on('message', message => messages.push(message.text()))
    c.on('stream', stream => stream.resume()).on('message', () => {})
    const atB = collect(b)
    const writer = a.createWriteStream().end(CONTENT)
    await sim.run(3_000)
    expect(writer.bytesWritten).toBe(WINDOW)
    expect(waits).toMatchObject([{ call: 'send', reason: 'window', members: ['b'] }])

    const other = contentAt(b)
    await sim.until(Promise.all([a.send('hello'), finished(a.createWriteStream().end(CONTENT))]))
    expect([messages, (await other).length]).toEqual([['hello'], CONTENT.length])
    expect((await sim.until(buffer(atB[0]))).equals(CONTENT)).toBe(true)
    await sim.until(finished(writer))
  })

  test('is named although the writer has first waited for the network', { tags: 'slow' }, async () => {
    const [sim, a, b, c] = await setUp('abc', { failureTimeoutMs: 5_000 })
    const waits: Waiting[] = []
    a.on('waiting', waiting => waits.push(waiting))
    for (const reader of [b, c]) collect(reader)
    const writer = a.createWriteStream().on('error', () => {})
    await sim.until(new Promise(resolve => writer.write('x', resolve)))
    const heal = sim.partition(['c'])
    writer.end('y')
    await sim.run(1_200)
    heal()
    await sim.run(4_000)
    expect(waits).toMatchObject([{ call: 'send', reason: 'window', members: ['b', 'c'] }])
  })

  test('keeps the writer from finishing, although it holds every byte', { tags: 'slow' }, async () => {
    const [sim, a, b] = await setUp('ab')
    const atB = collect(b)
    const writer = a.createWriteStream().end('short')
    await sim.run(500)
    expect(writer.writableFinished).toBe(false)
    expect(await sim.until(text(atB[0]))).toBe('short')
    await sim.until(finished(writer))
  })

  test('keeps tiny writes in few chunks', { tags: 'slow' }, async () => {
    const [sim, a, b] = await setUp('ab')
    const atB = collect(b)
    const writer = a.createWriteStream()
    for (let i = 0; i < 300; i++) await sim.until(new Promise(resolve => writer.write('x', resolve)))
    await sim.run(20)
    const chunks: Buffer[] = []
    atB[0].on('data', chunk => chunks.push(chunk))
    await sim.run(20)
    expect(chunks.map(({ length }) => length)).toEqual([300])
  })

  test('holds nobody up once it is destroyed, or its member is gone', async () => {
    const [sim, a, b, c, d, e] = await setUp('abcde')
    const [atB, atC] = [b, c, d, e].map(collect)
    const writer = a.createWriteStream().end(CONTENT)
    await sim.run(100)
    atB[0].destroy()
    atC[0].on('error', () => {}).destroy(new Error('the disk is full'))
    await sim.until(d.on('error', () => {}).leave())
    sim.crash('e')
    expect(await sim.until(outcomeOf(writer))).toMatchObject({
      code: 'ERR_TUTTI_STREAM',
      message: expect.stringContaining('c has failed (the disk is full), d has left, e has left'),
    })
    expect(statesOf(writer)).toEqual(['b: discarded', 'c: failed, the disk is full', 'd: left', 'e: left'])
  })
})

describe('a writer', () => {
  test('fails because of one receiver only once the others have everything', async () => {
    const [sim, a, b, c] = await setUp()
    const content = contentAt(b)
    c.on('stream', stream => stream.on('error', () => {}).destroy(new Error('the disk is full')))
    const writer = a.createWriteStream().end(CONTENT)
    expect(await sim.until(outcomeOf(writer))).toMatchObject({ code: 'ERR_TUTTI_STREAM' })
    expect(statesOf(writer)).toEqual(['b: done', 'c: failed, the disk is full'])
    expect((await content).equals(CONTENT)).toBe(true)
  })

  test.each([
    ['finishes if a member has left before it read anything, and another has the data', 0, undefined],
    ['fails if a member has left halfway, although another has the data', WINDOW, 'ERR_TUTTI_STREAM'],
  ])('%s', async (_, readBytes, code) => {
    const [sim, a, b, c] = await setUp()
    b.on('stream', stream => stream.resume())
    c.on('stream', stream => readBytes > 0 && stream.read(readBytes))
    const writer = a.createWriteStream().end(Buffer.concat([CONTENT, CONTENT]))
    await sim.run(100)
    sim.crash('c')
    expect(((await sim.until(outcomeOf(writer))) as TuttiError | undefined)?.code).toBe(code)
    expect(statesOf(writer)).toEqual(['b: done', 'c: left'])
  })
})

test('a stream at full speed lets the same member offer messages', async () => {
  const [sim, a, b] = await setUp('ab')
  b.on('stream', stream => stream.resume()).on('message', () => {})
  const writer = a
    .on('message', () => {})
    .createWriteStream()
    .end(CONTENT)
  await sim.runUntil(() => writer.bytesWritten > WINDOW)
  for (let i = 0; i < 3; i++) while (!a.offer('hello')) await sim.until(once(a, 'drain'))
  expect(writer.bytesWritten).toBeLessThan(CONTENT.length)
})

describe('an async listener', () => {
  test('that fails after the last byte fails the writer', async () => {
    const [sim, a, b] = await setUp('ab')
    const error = once(b, 'error')
    b.on('stream', async stream => {
      await text(stream)
      await sim.sleep(50)
      throw new Error('ENOSPC')
    })
    const writer = a.createWriteStream().end('short')
    expect(await sim.until(outcomeOf(writer))).toMatchObject({ code: 'ERR_TUTTI_STREAM' })
    expect(statesOf(writer)).toEqual(['b: failed, ENOSPC'])
    expect(await error).toMatchObject([{ code: 'ERR_TUTTI_LISTENER' }])
  })

  test('that reads the stream and then leaves is done', async () => {
    const [sim, a, b] = await setUp('ab')
    b.once('stream', async stream => {
      await text(stream)
      await b.leave()
    })
    const writer = a.createWriteStream().end('short')
    await sim.until(finished(writer))
    expect(statesOf(writer)).toEqual(['b: done'])
  })
})

describe('waitUntil', () => {
  test('delays the writer until the work is done', async () => {
    const [sim, a, b] = await setUp('ab')
    b.on('stream', stream => stream.waitUntil(buffer(stream).then(() => sim.sleep(300))))
    const writer = a.createWriteStream().end('short')
    await sim.run(250)
    expect(statesOf(writer)).toEqual(['b: reading'])
    await sim.until(finished(writer))
    expect(statesOf(writer)).toEqual(['b: done'])
  })

  test('reports a failure after the last byte to both sides', async () => {
    const [sim, a, b] = await setUp('ab')
    const disk = new Writable({
      write: (_chunk, _encoding, done) => void sim.sleep(50).then(() => done(new Error('ENOSPC'))),
    })
    const error = once(b, 'error')
    b.on('stream', stream => stream.waitUntil(pipeline(stream, disk)))
    const writer = a.createWriteStream().end('short')
    expect(await sim.until(outcomeOf(writer))).toMatchObject({ code: 'ERR_TUTTI_STREAM' })
    expect(statesOf(writer)).toEqual(['b: failed, ENOSPC'])
    expect(await error).toMatchObject([{ code: 'ERR_TUTTI_LISTENER', cause: { message: 'ENOSPC' } }])
  })

  test('rejects a call that comes too late, and anything but a promise', async () => {
    const [sim, a, b] = await setUp('ab')
    const atB = collect(b.on('stream', stream => stream.resume()))
    await sim.until(finished(a.createWriteStream().end('short')))
    await expect(atB[0].waitUntil(Promise.resolve())).rejects.toThrow('after the end')
    await expect(atB[0].waitUntil((() => {}) as never)).rejects.toThrow('takes a promise')
  })
})

describe('a reader fails', () => {
  test.each<[string, (sim: Simulation, a: Group, writer: Writable, stop: AbortController) => unknown, string]>([
    ['is destroyed', (_, __, writer) => writer.destroy(new Error('EIO')), 'a has aborted its stream: EIO'],
    ['is destroyed without an error', (_, __, writer) => writer.destroy(), 'a has aborted its stream'],
    ['is cancelled', (_, __, ___, stop) => stop.abort(), 'a has aborted its stream: cancelled by its AbortSignal'],
    ['leaves', (_, a) => a.leave(), 'a has aborted its stream: this member has left orders, or is leaving'],
    ['crashes', sim => sim.crash('a'), 'a has left the view before the end of its stream'],
  ])('if the writer %s', { tags: 'slow' }, async (_, strike, message) => {
    const [sim, a, b] = await setUp()
    const failure = contentAt(b).catch(error => error)
    const stop = new AbortController()
    const writer = a.createWriteStream({}, { signal: stop.signal }).on('error', () => {})
    writer.write(CONTENT)
    await sim.run(100)
    strike(sim, a, writer, stop)
    expect(await sim.until(failure)).toMatchObject({ code: 'ERR_TUTTI_STREAM', message })
  })

  test('with its own member excluded, and so does a writer there', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [sim, a, b] = await setUp()
    const failure = contentAt(b).catch(error => error)
    a.createWriteStream().write('begun')
    await sim.run(50)
    const heal = sim.partition(['b'])
    await sim.run(1_500)
    const atA = collect(a)
    const unsent = outcomeOf(b.createWriteStream().end('never'))
    heal()
    const error = { code: 'ERR_TUTTI_STREAM', message: expect.stringContaining('lost its place') }
    expect(await sim.until(Promise.all([failure, unsent]))).toMatchObject([error, error])
    await sim.runUntil(() => a.view.members.length === 3)
    await sim.run(100)
    expect(atA).toEqual([])
  })

  test('when its channel is closed, and so does a writer there', async () => {
    const [sim, a, b] = await setUp('ab')
    const [atA, atB] = [a.channel('files'), b.channel('files')]
    const failure = contentAt(atB).catch(error => error)
    const writer = atA.createWriteStream()
    writer.write('begun')
    await sim.run(50)
    atB.close()
    expect(await failure).toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    atA.close()
    expect(await outcomeOf(writer)).toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  })

  test('without ending the process, if it has no listener for that yet', async () => {
    const [sim, a, b] = await setUp('ab')
    const [atB, error] = [collect(b), once(b, 'error')]
    const writer = a.createWriteStream()
    await sim.run(50)
    writer.destroy()
    expect(await sim.until(error)).toMatchObject([{ code: 'ERR_TUTTI_STREAM' }])
    await expect(buffer(atB[0])).rejects.toThrow('a has aborted')
  })

  test('but not if it has every byte when the sender dies', async () => {
    const [sim, a, b] = await setUp()
    const atB = collect(b)
    a.createWriteStream().end('whole')
    await sim.run(50)
    sim.crash('a')
    await sim.runUntil(() => b.view.members.length === 2)
    expect(await text(atB[0])).toBe('whole')
  })
})

test.each<[string, () => unknown]>([
  [
    'throws',
    () => {
      throw new Error('no room')
    },
  ],
  ['rejects', () => Promise.reject(new Error('no room'))],
])('a listener that %s gives the stream up', async (_, listener) => {
  const [sim, a, b] = await setUp('ab')
  const error = once(b.on('stream', listener), 'error')
  const writer = a.createWriteStream().end(CONTENT)
  expect(await sim.until(outcomeOf(writer))).toMatchObject({ code: 'ERR_TUTTI_STREAM' })
  expect(statesOf(writer)).toEqual(['b: failed, no room'])
  expect(await error).toMatchObject([{ code: 'ERR_TUTTI_LISTENER' }])
})

test('createWriteStream refuses bad arguments, and fails after the member has left', async () => {
  const [sim, a] = await setUp('a')
  const { signal } = new AbortController()
  for (const meta of ['image.iso', null, [], new Map()])
    expect(() => a.createWriteStream(meta as never)).toThrow('must be an object')
  expect(() => a.createWriteStream({ name: 'x', signal })).toThrow('createWriteStream(meta, { signal })')
  expect(() => a.createWriteStream({ run() {} })).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
  expect(() => a.createWriteStream({ name: 'x'.repeat(70_000) })).toThrow('maximum of 65536')
  expect(() => a.createWriteStream({}, { order: 'total' } as never)).toThrow('order')
  expect(await outcomeOf(a.createWriteStream({}, { signal: AbortSignal.abort() }))).toMatchObject({
    name: 'AbortError',
  })
  await sim.until(a.leave())
  expect(await outcomeOf(a.createWriteStream())).toMatchObject({ code: 'ERR_TUTTI_LEFT' })
})

describe('malformed messages are counted', () => {
  const open = ['open', 7, 0, 100, pack({})]
  const bytes = (length: number) => new Uint8Array(length)

  test.each<[string, unknown[], string | undefined]>([
    ['an unknown kind', [['stop', 1]], undefined],
    ['a negative offset', [['data', 7, -1, bytes(1)]], undefined],
    ['a meta that is no object', [['open', 7, 0, 100, pack('name')]], undefined],
    ['a second beginning', [open, open, ['abort', 7, '']], 'aborted'],
    ['a gap', [open, ['data', 7, 5, bytes(5)], ['end', 7, 5]], 'a part of it is missing'],
    ['a missing tail', [open, ['data', 7, 0, bytes(5)], ['end', 7, 6]], 'a part of it is missing'],
    ['more than the window', [open, ['data', 7, 0, bytes(101)], ['end', 7, 101]], 'exceeds its window'],
  ])('%s', async (_, parts, problem) => {
    const [sim, a, b] = await setUp('ab')
    const sends = vi.spyOn(ServiceChannel.prototype, 'multicastFifo')
    await sim.until(finished(a.createWriteStream().end()))
    const channel = sends.mock.contexts[0] as ServiceChannel
    sends.mockRestore()
    const outcomes: Promise<unknown>[] = []
    b.on('stream', stream => outcomes.push(outcomeOf(stream.resume())))
    for (const part of parts) channel.multicastFifo(pack(part), IN_ORDER)
    await sim.run(50)
    expect(b.stats().dropped.message).toBe(1)
    expect((await Promise.all(outcomes)).map(String)).toEqual(problem ? [expect.stringContaining(problem)] : [])
  })
})
