import { once } from 'node:events'
import type { Group, GroupState, JoinOptions, StateOrigin } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { SMALL_WINDOW } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = new Simulation({ seed: 7, packetBytes: 512, receiveBufferBytes: 65_536 })
})

/** An application whose state is the list of all messages of the group. */
class Journal implements GroupState {
  lines: string[] = []
  group!: Group
  /** The calls of `restore`: the sender, the index, and how many lines came. */
  readonly restored: string[] = []

  snapshot(): string {
    return JSON.stringify(this.lines)
  }

  async restore(chunks: AsyncIterable<Buffer>, { from, index }: StateOrigin) {
    const parts: Buffer[] = []
    for await (const chunk of chunks) parts.push(chunk)
    this.lines = JSON.parse(Buffer.concat(parts).toString())
    this.restored.push(`${from!.name} ${index} ${this.lines.length}`)
  }
}

async function open(name: string, options: JoinOptions = {}, journal = new Journal()): Promise<Journal> {
  journal.group = await sim.join('orders', { packetBytes: 512, name, order: 'total', state: journal, ...options })
  journal.group.on('message', message => journal.lines.push(message.text()))
  return journal
}

describe('a joiner receives the state of the application', () => {
  test('before its first view and message', async () => {
    const a = await open('a')
    await a.group.send('one')
    await a.group.send('two')
    const b = await open('b')
    expect(b.restored).toEqual(['a 2 2'])
    await a.group.send('three')
    await b.group.send('four')
    await sim.runUntil(() => b.lines.length === 4 && a.lines.length === 4)
    expect(b.lines).toEqual(a.lines)
  })

  test('as it is before the view that admits it (R19)', async () => {
    const a = await open('a')
    const log: string[] = []
    a.group.on('view', ({ members }) => log.push(`view of ${members.length}`))
    a.snapshot = () => {
      log.push('snapshot')
      return '[]'
    }
    await open('b')
    expect(log.slice(0, 2)).toEqual(['snapshot', 'view of 2'])
  })

  test('while the others send in every order', { tags: 'slow' }, async () => {
    const a = await open('a')
    const b = await open('b')
    let sent = 0
    const sending = (async () => {
      for (; sent < 300; sent++) {
        const from = sent % 2 === 0 ? a : b
        await from.group.send(`${sent} ${'x'.repeat(200)}`, { order: (['fifo', 'causal', 'total'] as const)[sent % 3] })
      }
    })()
    await sim.runUntil(() => sent > 50)
    const joining = open('c')
    await sim.runUntil(() => sent === 300)
    await sending
    const c = await joining
    await sim.runUntil(() => [a, b, c].every(({ lines }) => lines.length === 300))
    expect([...c.lines].sort()).toEqual([...a.lines].sort())
  })

  test('from another member, if the first one fails meanwhile (C17)', { tags: 'slow' }, async () => {
    const members = [await open('a'), await open('b'), await open('c')]
    const text = 'x'.repeat(5_000)
    for (let i = 0; i < 100; i++) await sim.until(members[0].group.send(text))
    await sim.runUntil(() => members.every(({ lines }) => lines.length === 100))
    const late = new Journal()
    const senders: string[] = []
    const restore = late.restore.bind(late)
    late.restore = async (chunks, origin) => {
      senders.push(origin.from!.name)
      if (senders.length === 1) {
        await chunks[Symbol.asyncIterator]().next()
        sim.crash(origin.from!.name)
      }
      await restore(chunks, origin)
    }
    const d = await open('d', {}, late)
    expect(new Set(senders).size).toBe(2)
    expect(d.restored).toHaveLength(1)
    expect(d.lines).toHaveLength(100)
  })

  test('after the group has excluded it', { tags: 'slow' }, async () => {
    const members = [await open('a'), await open('b'), await open('c')]
    const [a, b, c] = members
    await a.group.send('one')
    await sim.runUntil(() => members.every(({ lines }) => lines.length === 1))
    const log: string[] = []
    c.group.on('excluded', () => log.push(`excluded with ${c.lines.length}`))
    c.group.on('view', ({ members }) => log.push(`view of ${members.length} with ${c.lines.length}`))
    sim.partition(['a', 'b'], ['c'])
    await sim.runUntil(() => a.group.view.members.length === 2)
    await sim.until(b.group.send('two'))
    sim.heal()
    await sim.runUntil(() => log.length === 2)
    expect(log).toEqual(['excluded with 1', 'view of 3 with 2'])
  })

  test('after each exclusion, also if it has not voted in between', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_WAITING')
    const [a, b, c] = [await open('a'), await open('b'), await open('c')]
    await sim.run(100)
    const log: string[] = []
    c.group.on('excluded', () => log.push('excluded'))
    c.group.on('view', ({ members }) => {
      log.push(`view of ${members.length} with ${c.lines.length}`)
      // The others do not learn that it has the state.
      if (log.length === 2) sim.partition(['a', 'b'], ['c'])
    })
    sim.partition(['a', 'b'], ['c'])
    await sim.runUntil(() => a.group.view.members.length === 2)
    sim.heal()
    await sim.runUntil(() => log.length === 2)
    await sim.until(b.group.send('one'))
    await sim.run(5_000)
    sim.heal()
    await sim.runUntil(() => c.group.view.members[2]?.voter && c.lines.length === 1)
    expect(log).toEqual(['excluded', 'view of 3 with 0', 'excluded', 'view of 3 with 1', 'view of 3 with 1'])
  })

  test('and votes only when it has the state', async () => {
    allowWarnings('TUTTI_WAITING')
    const a = await open('a')
    const late = new Journal()
    let release = () => {}
    late.restore = () => new Promise<void>(resolve => (release = resolve))
    const joining = open('b', {}, late)
    await sim.runUntil(() => a.group.view.members.length === 2)
    await sim.run(2_000)
    expect(a.group.view.members.map(({ voter }) => voter)).toEqual([true, false])
    release()
    await joining
    expect(a.group.view.members.map(({ voter }) => voter)).toEqual([true, true])
  })

  test('after the messages that the sender has not read are in it', async () => {
    const a = new Journal()
    a.group = await sim.join('orders', { packetBytes: 512, name: 'a', state: a })
    const b = await open('b')
    await b.group.send('one')
    const joining = open('c')
    await sim.run(500)
    for await (const event of a.group) {
      if (event.type !== 'message') continue
      a.lines.push(event.text())
      break
    }
    void a.group[Symbol.asyncIterator]().next()
    expect((await joining).lines).toEqual(['one'])
  })
})

test('a joiner that cannot use the state fails with the error of the application', async () => {
  await open('a')
  const broken = new Journal()
  broken.restore = async () => {
    throw new Error('no memory')
  }
  await expect(open('b', {}, broken)).rejects.toMatchObject({
    code: 'ERR_TUTTI_STATE',
    message: expect.stringMatching(/no memory/),
  })
})

test('a member whose snapshot fails emits an error, and the joiner fails with its text', async () => {
  const a = await open('a')
  const errors: string[] = []
  a.group.on('error', ({ message }) => errors.push(message))
  a.snapshot = () => {
    throw new Error('out of paper')
  }
  await expect(open('b')).rejects.toMatchObject({
    code: 'ERR_TUTTI_STATE',
    message: expect.stringMatching(/a could not .* out of paper/),
  })
  expect(errors).toEqual(['state.snapshot failed: out of paper'])
})

test('messages that wait for the state hold no window closed up to the limit (C17)', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_WAITING')
  const a = await open('a', { limits: SMALL_WINDOW })
  const late = new Journal()
  let release = () => {}
  const restore = late.restore.bind(late)
  late.restore = async (...args) => {
    await new Promise<void>(resolve => (release = resolve))
    await restore(...args)
  }
  const waiting = once(a.group, 'waiting')
  const joining = open('b', { limits: { heldBytesMax: 1_000_000 } }, late)
  await sim.runUntil(() => a.group.view.members.length === 2)
  let sent = 0
  const text = 'x'.repeat(10_000)
  for (let i = 0; i < 1_000; i++) {
    if (a.group.offer(text)) sent++
    await sim.run(1)
  }
  expect(sent).toBeGreaterThan(90)
  expect(sent).toBeLessThan(120)
  const [{ reason, remedy }] = await sim.until(waiting)
  expect([reason, remedy]).toEqual(['window', expect.stringContaining('raise limits.heldBytesMax there')])
  release()
  const b = await joining
  await sim.runUntil(() => b.lines.length === sent)
})

test("a joiner without room for messages does not deadlock with a provider's loop that awaits its sends", {
  tags: 'slow',
}, async () => {
  const state = { snapshot: () => 'state', restore: async chunks => void (await chunks.next()) }
  const limits = { ...SMALL_WINDOW, heldBytesMax: 0 }
  const a = await sim.join('orders', { name: 'a', state, limits })
  const chunks = (3 * limits.windowBytesMax) / 1_000
  let sent = 0
  const loop = async () => {
    for await (const event of a) {
      if (event.type !== 'message' || event.text() !== 'begin') continue
      while (a.view.members.length < 2) await sim.sleep(1)
      for (; sent < chunks; sent++) await a.send('x'.repeat(1_000))
    }
  }
  void loop()
  await a.send('begin')
  await sim.join('orders', { name: 'b', state, limits })
  expect(sent).toBeGreaterThanOrEqual(chunks)
})

describe('a joiner gets the state in spite of changes of the view', () => {
  /** Makes `restore` wait after the last part has arrived. */
  function slowly(journal: Journal): () => void {
    let release = () => {}
    const released = new Promise<void>(resolve => (release = resolve))
    const restore = journal.restore.bind(journal)
    journal.restore = async (chunks, origin) => {
      const parts: Buffer[] = []
      for await (const chunk of chunks) parts.push(chunk)
      await released
      const again = (async function* () {
        yield* parts
      })()
      await restore(again, origin)
    }
    return release
  }

  test('if its lineage ends before `join` has resolved', async () => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    sim.partition(['a', 'b', 'c'], ['d', 'e'])
    const [a] = [await open('a'), await open('b'), await open('c')]
    const d = await open('d')
    const joining = open('e', { expect: 5 })
    await sim.runUntil(() => d.group.view.members.filter(({ voter }) => voter).length === 2)
    await d.group.send('of the other lineage')
    await a.group.send('one')
    await sim.run(100)
    sim.heal()
    const e = await joining
    expect(e.lines).toEqual(['one'])
    expect(e.restored.at(-1)).toMatch(/ 1$/)
  })

  test('if it has the state, and the others admit the next joiner before they learn of it', {
    tags: 'slow',
  }, async () => {
    const a = await open('a')
    await a.group.send('one')
    const late = new Journal()
    const release = slowly(late)
    const joining = open('b', {}, late)
    await sim.runUntil(() => a.group.view.members.length === 2)
    await a.group.send('two')
    // The decision on this view is still on its way to b.
    a.group.on('view', ({ members }) => members.length === 3 && release())
    const [b, c] = await Promise.all([joining, open('c')])
    expect([b.lines, c.lines]).toEqual([a.lines, a.lines])
    expect(a.group.view.members.every(({ voter }) => voter)).toBe(true)
  })

  test('if the next sender begins before the joiner learns that the first one is gone', { tags: 'slow' }, async () => {
    const [a, b, c] = [await open('a'), await open('b'), await open('c')]
    await a.group.send('one')
    await sim.runUntil(() => b.lines.length === 1 && c.lines.length === 1)
    a.snapshot = () => new Promise<string>(() => {}) as never
    b.snapshot = () => ['["o', 'ne"]'] as never
    const joining = open('d')
    await sim.runUntil(() => b.group.view.members.length === 4)
    sim.crash('a')
    const connect = sim.cut('b', 'd', { multicastOnly: true })
    b.group.on('view', () => sim.at(sim.nowMs + 5, connect))
    expect((await joining).lines).toEqual(['one'])
  })

  test('from a joiner that begins with its own, because nobody else has one', { tags: 'slow' }, async () => {
    const a = await open('a')
    a.snapshot = () => new Promise<string>(() => {}) as never
    // They vote, and have no state.
    for (const name of ['x', 'y']) (await sim.join('orders', { name, packetBytes: 512 })).on('message', () => {})
    const joining = [open('b'), open('c')]
    await sim.runUntil(() => a.group.view.members.length === 5)
    await a.group.send('one')
    await a.group.send('two')
    await sim.run(100)
    sim.crash('a')
    const [b, c] = await Promise.all(joining)
    await sim.runUntil(() => b.lines.length === 2 && c.lines.length === 2)
    expect(c.lines).toEqual(b.lines)
  })

  test('if the only member that has it leaves while it sends', async () => {
    const a = await open('a')
    await a.group.send('one')
    a.snapshot = async function* () {
      yield '["o'
      await sim.sleep(500)
      yield 'ne"]'
    } as never
    const joining = open('b')
    await sim.runUntil(() => a.group.view.members.length === 2)
    const leaving = a.group.leave()
    expect((await joining).lines).toEqual(a.lines)
    await sim.until(leaving)
  })

  test('if the only member that has it leaves once it is sent', async () => {
    const a = await open('a')
    await a.group.send('one')
    const late = new Journal()
    const release = slowly(late)
    const joining = open('b', {}, late)
    await sim.runUntil(() => a.group.view.members.length === 2)
    await a.group.send('two')
    await sim.run(100)
    await sim.until(a.group.leave())
    const next = open('c')
    await sim.run(1_000)
    release()
    const [b, c] = await Promise.all([joining, next])
    expect([b.lines, c.lines]).toEqual([
      ['one', 'two'],
      ['one', 'two'],
    ])
  })
})

describe('if the sender of the state fails, the first view after the state is compared with the last one before it', () => {
  const namesOf = members => members.map(({ name }) => name).sort()

  /** Crashes the member that first sends the state to `journal`. Returns the changes that `journal` gets from now on. */
  function loseFirstSender(journal: Journal) {
    const restore = journal.restore.bind(journal)
    journal.restore = async (chunks, origin) => {
      journal.restore = restore
      sim.crash(origin.from!.name)
      await restore(chunks, origin)
    }
    const changes: object[] = []
    journal.group.on('view', (_, { joined, left, departures, stayed }) => {
      expect(departures.map(({ member }) => member)).toEqual(left)
      changes.push({ joined: namesOf(joined), left: namesOf(left), stayed: namesOf(stayed) })
    })
    return changes
  }

  test('after a lost merge', async () => {
    sim.partition(['a', 'b', 'c'], ['d', 'e'])
    const [a, b] = [await open('a'), await open('b'), await open('c')]
    const [d] = [await open('d'), await open('e')]
    await sim.run(100)
    a.snapshot = () => new Promise<string>(() => {}) as never
    await a.group.send('one')
    const changes = loseFirstSender(d)
    a.group.on('view', ({ members }) => members.length === 5 && sim.crash('e'))
    sim.heal()
    await sim.runUntil(() => changes.length > 0)
    expect(changes[0]).toEqual({ joined: ['b', 'c'], left: ['e'], stayed: [] })
    expect(d.lines).toEqual(b.lines)
  })

  test('after an exclusion', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [a, b] = [await open('a'), await open('b'), await open('c')]
    const d = await open('d')
    await sim.run(100)
    a.snapshot = () => new Promise<string>(() => {}) as never
    const changes = loseFirstSender(d)
    sim.partition(['a', 'b', 'c'], ['d'])
    await sim.runUntil(() => a.group.view.members.length === 3)
    await sim.until(a.group.send('one'))
    sim.heal()
    await sim.runUntil(() => changes.length > 0)
    expect(changes[0]).toEqual({ joined: ['b', 'c', 'd'], left: [], stayed: [] })
    expect(d.lines).toEqual(b.lines)
  })
})
