import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { SMALL_WINDOW } from '../setup/world.js'
import { SOAK } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

let sim: Simulation
beforeEach(() => {
  sim = new Simulation({ seed: 7, packetBytes: 512, receiveBufferBytes: 65_536 })
})

interface Opened {
  readonly group: Group
  /** Indexes and texts of the messages, `view`s, and `recovered`. */
  readonly log: string[]
}

async function open(name: string, options: JoinOptions = {}): Promise<Opened> {
  const group = await sim.join('orders', { packetBytes: 512, name, log: { dir: 'log' }, ...options })
  const log: string[] = []
  group.on('message', message => log.push(`${message.replay ? 'old ' : ''}${message.index} ${message.text()}`))
  group.on('recovered', ({ replayed }) => log.push(`recovered ${replayed}`))
  group.on('view', ({ members }) => log.push(`view ${members.map(({ name }) => name).join(' ')}`))
  return { group, log }
}

const messages = ({ log }: Opened) => log.filter(line => /^(old )?\d/.test(line)).map(line => line.replace('old ', ''))

describe('a restarted member', { tags: 'slow' }, () => {
  test('receives the messages of its own log, and those that it has missed', async () => {
    const [a, b, c] = [await open('a'), await open('b'), await open('c')]
    await sim.until(a.group.send('one'))
    await sim.runUntil(() => [a, b, c].every(({ log }) => log.includes('1 one')))
    sim.crash('c')
    await sim.until(b.group.send('two'))
    const again = await open('c')
    await sim.runUntil(() => again.log.length === 4)
    expect(again.log).toEqual(['old 1 one', 'old 2 two', 'recovered 2', 'view a b c'])
    await sim.until(again.group.send('three'))
    await sim.runUntil(() => [a, b, again].every(each => messages(each).length === 3))
    expect(messages(again)).toEqual(messages(a))
  })
})

test('a listener for `recovered` alone receives it', async () => {
  const group = await sim.join('orders', { name: 'a', log: { dir: 'log' } })
  const [recovered] = await sim.until(once(group, 'recovered'))
  expect(recovered).toMatchObject({ replayed: 0, orphans: 0 })
})

// A member with less than 1,000 records receives new messages already.
test.each(SOAK ? [500, 1_500] : [500])(
  'a member that is excluded while it reads its log of %s messages misses none',
  { tags: 'slow' },
  async count => {
    // The messages that it has missed arrive slowly.
    sim = new Simulation({ seed: 7, packetBytes: 512, receiveBufferBytes: 65_536, bytesPerMs: 400 })
    const members = [await open('a'), await open('b'), await open('c')]
    const [a] = members
    const send = async (count: number) => {
      for (let i = 0; i < count; i++) await sim.until(a.group.send(`${i} ${'x'.repeat(200)}`))
    }
    await send(count)
    sim.crash('c')
    const group = await sim.join('orders', { packetBytes: 512, name: 'c', log: { dir: 'log' } })
    const log: (number | string)[] = []
    let goOn = () => {}
    const returned = new Promise<void>(resolve => (goOn = resolve))
    const reading = (async () => {
      for await (const event of group) {
        log.push(event.type === 'message' ? event.index! : event.type)
        if (log.length === 100) await returned
      }
    })()
    await sim.runUntil(() => log.length === 100)
    const connect = sim.partition(['a', 'b'], ['c'])
    await sim.runUntil(() => a.group.view.members.length === 2)
    await send(1_500)
    connect()
    await sim.runUntil(() => a.group.view.members.length === 3)
    goOn()
    await sim.runUntil(() => log.filter(entry => typeof entry === 'number').length === count + 1_500)
    await send(1)
    await sim.runUntil(() => log.at(-1) === count + 1_501)
    expect(log.filter(entry => typeof entry === 'number')).toEqual(
      Array.from({ length: count + 1_501 }, (_, i) => i + 1),
    )
    expect(log.filter(entry => typeof entry === 'string').slice(-3)).toEqual(['excluded', 'recovered', 'view'])
    await sim.until(group.leave())
    await reading
  },
)

test('a joiner votes, also if the others admit the next one before they learn that it has the log', {
  tags: 'slow',
}, async () => {
  // So the decision that admits c arrives after the end of the log.
  sim.impair({ delayMs: [50, 50] }, { from: 'a', to: 'b' })
  const a = await open('a')
  await sim.until(a.group.send('one'))
  const joining = open('b')
  await sim.run(100)
  await sim.until(Promise.all([joining, open('c')]))
  await sim.runUntil(() => a.group.view.members.filter(({ voter }) => voter).length === 3)
})

test('the last member with the whole log leaves only once a joiner has it', async () => {
  const [a, , c] = [await open('a'), await open('b'), await open('c')]
  sim.crash('b')
  await sim.until(a.group.send('late'))
  await sim.runUntil(() => c.group.view.members.length === 2)
  sim.crash('c')
  const left = a.group.leave()
  const b = await open('b')
  await sim.until(left)
  await sim.runUntil(() => b.log.some(line => line.startsWith('recovered')))
  expect(messages(b)).toEqual(['1 late'])
})

test('messages that the application sends while it reads others are all in the log', async () => {
  const a = await open('a')
  // The first message is logged at the end of this turn, and the second one comes before the next turn.
  a.group.on('message', message => {
    if (message.text() !== 'question') return
    void a.group.send('first')
    queueMicrotask(() => queueMicrotask(() => void a.group.send('second')))
  })
  for (let i = 0; i < 5; i++) {
    await sim.until(a.group.send('question'))
    await sim.run(10)
  }
  const before = messages(a)
  sim.crash('a')
  const again = await open('a')
  await sim.runUntil(() => again.log.some(line => line.startsWith('view')))
  expect(messages(again)).toEqual(before)
})

describe('after a crash of all members', () => {
  test.each([false, true])(
    'the group continues with all confirmed messages (power cut: %s)',
    { tags: 'slow' },
    async losesPower => {
      const members = [await open('a'), await open('b'), await open('c')]
      for (let i = 1; i <= 20; i++) await sim.until(members[i % 3].group.send(`m${i}`))
      await sim.run(losesPower ? 1_000 : 1)
      for (const name of ['a', 'b', 'c']) sim.crash(name, { losesPower })
      const again = await Promise.all(['a', 'b', 'c'].map(name => open(name)))
      await sim.until(again[1].group.send('m21'))
      await sim.runUntil(() => again.every(each => messages(each).length === 21))
      for (const each of again)
        expect(messages(each)).toEqual(Array.from({ length: 21 }, (_, i) => `${i + 1} m${i + 1}`))
    },
  )

  test('a quorum continues, and the last member joins it', { tags: 'slow' }, async () => {
    const members = [await open('a'), await open('b'), await open('c')]
    await sim.until(members[0].group.send('one'))
    await sim.run(1_000)
    for (const name of ['a', 'b', 'c']) sim.crash(name)
    const [b, c] = await Promise.all([open('b'), open('c')])
    await sim.until(b.group.send('two'))
    const a = await open('a')
    await sim.runUntil(() => [a, b, c].every(each => messages(each).length === 2))
    expect(messages(a)).toEqual(['1 one', '2 two'])
  })

  test('one of three members waits, and names the others', async () => {
    for (const name of ['a', 'b', 'c']) await open(name)
    // The last view has to reach the disks.
    await sim.run(100)
    for (const name of ['a', 'b', 'c']) sim.crash(name)
    const reports: string[] = []
    const waiting = ({ reason, members }: { reason: string; members: readonly string[] }) =>
      reports.push(`${reason} ${members}`)
    open('b', { waiting }).catch(() => {})
    await sim.run(5_000)
    expect(reports).toEqual(['no-quorum a,c'])
  })

  test('a member that is alive continues with those that have restarted', { tags: 'slow' }, async () => {
    const [a, b, c] = [await open('a'), await open('b'), await open('c')]
    await sim.until(a.group.send('one'))
    await sim.runUntil(() => [a, b, c].every(each => messages(each).length === 1))
    sim.crash('b')
    sim.crash('c')
    const again = await open('b')
    await sim.until(again.group.send('two'))
    await sim.runUntil(() => [a, again].every(each => messages(each).length === 2))
    expect(messages(a)).toEqual(messages(again))
  })
})

test.each([1, 2, 3, 4])(
  'messages that have waited for the restart are received once (seed %i)',
  { tags: 'slow' },
  async seed => {
    sim = new Simulation({ seed, packetBytes: 512, receiveBufferBytes: 65_536 })
    const a = await open('a')
    for (const name of ['b', 'c']) await open(name)
    await sim.until(a.group.send('one'))
    for (const name of ['b', 'c']) sim.crash(name)
    await sim.run(1_500)
    for (let i = 2; i <= 4; i++) void a.group.send('waits')
    await open('b')
    await sim.run(5_000)
    expect(messages(a)).toEqual(['1 one', '2 waits', '3 waits', '4 waits'])
  },
)

test('a member that founds the group anew continues its log, and the others take over its history', {
  tags: 'slow',
}, async () => {
  const a = await open('a')
  await Promise.all(['b', 'c'].map(name => open(name)))
  await sim.until(a.group.send('one', { durable: true }))
  for (const name of ['b', 'c']) sim.crash(name)
  await sim.run(2_000)
  a.group.reform()
  await sim.until(a.group.send('two', { durable: true }))
  const b = await open('b')
  await sim.until(b.group.send('three', { durable: true }))
  await sim.run(100)
  for (const each of [a, b]) expect(messages(each)).toEqual(['1 one', '2 two', '3 three'])
  for (const name of ['a', 'b']) sim.crash(name)
  const again = await Promise.all(['a', 'b', 'c'].map(name => open(name)))
  await sim.run(100)
  for (const each of again) expect(messages(each)).toEqual(['1 one', '2 two', '3 three'])
})

test('a member that founds the group anew restarts alone, although it has voted for later views before', async () => {
  const [a, b] = [await open('a'), await open('b')]
  for (let i = 0; i < 3; i++) await sim.until((await open('c')).group.leave())
  await sim.until(a.group.send('one'))
  sim.crash('a', { isSilent: true })
  await sim.until(once(b.group, 'blocked'))
  const { id } = b.group.view
  b.group.reform()
  await sim.until(b.group.send('two', { durable: true }))
  expect(b.group.view.id).toBeLessThan(id)
  sim.crash('b')
  const again = await open('b')
  await sim.runUntil(() => messages(again).length === 2)
})

describe('a durable send', () => {
  test('survives a power cut of all members right after it has resolved (C10)', { tags: 'slow' }, async () => {
    for (const dir of ['x', 'y', 'z']) {
      const log = { dir, sync: 'never' } as const
      const names = [`a${dir}`, `b${dir}`, `c${dir}`]
      const members: Opened[] = []
      for (const name of names) members.push(await open(name, { log }))
      for (let i = 1; i <= 5; i++) await sim.until(members[i % 3].group.send(`m${i}`, { durable: true }))
      for (const name of names) sim.crash(name, { losesPower: true })
      // The sender of the last message stays away.
      const again = await Promise.all(names.slice(0, 2).map(name => open(name, { log })))
      await sim.runUntil(() => again.every(each => messages(each).length === 5))
      for (const each of again) expect(messages(each)).toEqual(['1 m1', '2 m2', '3 m3', '4 m4', '5 m5'])
      for (const { group } of again) await sim.until(group.leave())
    }
  })

  test('is refused in a group without logs', async () => {
    const group = await sim.join('orders', { name: 'a', packetBytes: 512 })
    await expect(group.send('x', { durable: true })).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })
})

describe('a checkpoint', () => {
  /** An application whose state is the number of messages. */
  async function counting(name: string) {
    const state = { count: 0, restored: [] as number[] }
    const group = await sim.join('orders', {
      name,
      packetBytes: 512,
      log: { dir: 'log', keepBytes: 0 },
      state: {
        snapshot: () => String(state.count),
        async restore(chunks) {
          let text = ''
          for await (const chunk of chunks) text += chunk
          state.count = Number(text)
          state.restored.push(state.count)
        },
      },
    })
    group.on('message', () => state.count++)
    return { group, state }
  }

  test('replaces the messages before it', { tags: 'slow' }, async () => {
    const a = await counting('a')
    const b = await counting('b')
    for (let i = 0; i < 300; i++) await sim.until(a.group.send(`m${i}`))
    const { index } = await sim.until(a.group.checkpoint())
    expect(index).toBe(300)
    for (let i = 0; i < 5; i++) await sim.until(b.group.send('more', { durable: true }))
    for (const name of ['a', 'b']) sim.crash(name)
    const again = await Promise.all(['a', 'b'].map(counting))
    await sim.runUntil(() => again.every(({ state }) => state.count === 305))
    expect(again.map(({ state }) => state.restored)).toEqual([[300], []])
  })

  test('can be older than the last message, and the later ones follow after a restart (C18)', async () => {
    const a = await counting('a')
    for (let i = 1; i <= 5; i++) await sim.until(a.group.send(`m${i}`, { durable: true }))
    await sim.until(a.group.checkpoint({ data: '3', index: 3 }))
    sim.crash('a')
    const { state } = await counting('a')
    await sim.runUntil(() => state.count === 5)
    expect(state.restored).toEqual([3])
  })

  test('replaces the messages that a joiner would need, once they are gone', { tags: 'slow' }, async () => {
    const a = await counting('a')
    const b = await counting('b')
    await sim.until(a.group.send('first'))
    await sim.runUntil(() => b.state.count === 1)
    sim.crash('b')
    for (let checkpoint = 1; checkpoint <= 3; checkpoint++) {
      for (let i = 0; i < 200; i++) await sim.until(a.group.send('x'.repeat(100)))
      await sim.until(a.group.checkpoint())
    }
    const [again, c] = [await counting('b'), await counting('c')]
    await sim.until(c.group.send('last'))
    await sim.runUntil(() => [a, again, c].every(({ state }) => state.count === 602))
    expect(again.state.restored).toEqual([601])
    expect(c.state.restored).toEqual([601])
  })
})

describe('an application with a state', { tags: 'slow' }, () => {
  async function open(name: string, sync: 'interval' | 'never' = 'interval') {
    const texts: string[] = []
    const state = {
      snapshot: () => JSON.stringify(texts),
      async restore(chunks: AsyncIterable<Buffer>) {
        for await (const chunk of chunks) texts.splice(0, texts.length, ...JSON.parse(String(chunk)))
      },
    }
    const group = await sim.join('orders', { name, packetBytes: 512, log: { dir: 'log', sync }, state })
    group.on('message', message => texts.push(message.text()))
    return { group, texts }
  }

  test('continues with all messages if checkpoints have replaced the only view in its log', async () => {
    const { group } = await open('a')
    const sent: string[] = []
    for (let checkpoint = 1; checkpoint <= 4; checkpoint++) {
      for (let i = 0; i < 150; i++) {
        sent.push(`${checkpoint} ${i} ${'x'.repeat(50)}`)
        await sim.until(group.send(sent.at(-1)!, { durable: i === 149 }))
      }
      if (checkpoint < 4) await sim.until(group.checkpoint())
    }
    await sim.run(1_000)
    sim.crash('a')
    const again = await open('a')
    await sim.runUntil(() => again.texts.length >= sent.length)
    expect(again.texts).toEqual(sent)
    const joiner = await open('b')
    await sim.until(again.group.send('last'))
    await sim.runUntil(() => [again, joiner].every(({ texts }) => texts.at(-1) === 'last'))
    expect(joiner.texts).toEqual([...sent, 'last'])
  })

  test('joins while the member that sends its log writes a checkpoint', async () => {
    // The log takes much longer on its way than the checkpoint.
    sim = new Simulation({ seed: 7, packetBytes: 512, receiveBufferBytes: 65_536, bytesPerMs: 400 })
    const { group, texts } = await open('a')
    for (let i = 0; i < 1_000; i++) {
      await sim.until(group.send(`${i} ${'x'.repeat(400)}`))
      if (i === 900) await sim.until(group.checkpoint())
    }
    const saving = once(group, 'view').then(() => group.checkpoint())
    const joiner = await open('b')
    await sim.until(saving)
    await sim.until(group.send('last'))
    await sim.runUntil(() => joiner.texts.at(-1) === 'last')
    expect(joiner.texts).toEqual(texts)
  })

  test('does not get a checkpoint with messages that the group has lost', async () => {
    allowWarnings('TUTTI_MESSAGES_REMOVED')
    const members = [await open('a', 'never'), await open('b', 'never'), await open('c', 'never')]
    const [a] = members
    await sim.until(a.group.send('one', { durable: true }))
    await sim.run(1_000)
    for (const name of ['b', 'c']) sim.disk(name, 'log').stalling = 'write'
    await sim.until(a.group.send('lost', { durable: false }))
    await sim.runUntil(() => members.every(({ texts }) => texts.length === 2))
    sim.partition(['a'])
    for (const name of ['b', 'c']) sim.crash(name, { losesPower: true })
    await sim.until(a.group.checkpoint())
    const [b, c] = await Promise.all([open('b', 'never'), open('c', 'never')])
    await sim.until(b.group.send('two', { durable: true }))
    await sim.runUntil(() => c.texts.includes('two'))
    expect(c.texts).toEqual(['one', 'two'])
    for (let life = 1; life <= 2; life++) {
      sim.crash('a')
      sim.heal()
      const again = await open('a', 'never')
      await sim.runUntil(() => again.texts.includes('two'))
      expect(again.texts).toEqual(['one', 'two'])
      await sim.run(1_000)
    }
  })
})

test('a replicated state survives a crash of all members', { tags: 'slow' }, async () => {
  const counter = { initial: () => 0, apply: (state: number, change: number) => state + change }
  const names = ['a', 'b', 'c']
  const replicas = (members: Opened[]) =>
    sim.until(Promise.all(members.map(({ group }) => group.replicate('count', counter))))
  const first = await replicas([await open('a'), await open('b'), await open('c')])
  for (let i = 1; i <= 10; i++) await sim.until(first[i % 3].send(i))
  for (const name of names) sim.crash(name, { losesPower: true })
  const again = await replicas(await Promise.all(names.map(name => open(name))))
  expect(again.map(({ state }) => state)).toEqual([55, 55, 55])
  await sim.until(again[0].send(5))
  await sim.runUntil(() => again.every(({ state }) => state === 60))
})

describe('a member with a failing disk', () => {
  test('holds the senders back while the disk is full, until `log.timeoutMs`', { tags: 'slow' }, async () => {
    const log = { dir: 'log', timeoutMs: 60_000 }
    const [a, b] = [await open('a', { limits: SMALL_WINDOW }), await open('b', { log }), await open('c')]
    b.group.on('disk', () => {})
    const events: unknown[] = []
    b.group.on('blocked', (reason, waiting) => events.push([reason, waiting]))
    b.group.on('unblocked', reason => events.push(reason))
    const disk = sim.disk('b', 'log')
    disk.bytesMax = 300_000
    let sent = 0
    const sender = (async () => {
      for (; sent < 1_000; sent++) await a.group.send(Buffer.alloc(1_000))
    })()
    await sim.runUntil(() => events.length > 0)
    expect(events).toEqual([['log', ['b']]])
    await sim.run(5_000)
    const before = sent
    await sim.run(20_000)
    expect(sent).toBe(before)
    // What fits on the disk, and one window.
    expect(sent).toBeLessThan(400)
    disk.bytesMax = Number.POSITIVE_INFINITY
    await sim.until(sender)
    await sim.runUntil(() => b.log.at(-1)!.startsWith('1000 '))
    expect(messages(b)).toHaveLength(1_000)
    expect(events).toEqual([['log', ['b']], 'log'])
  })

  test.each(['write', 'sync'] as const)('ends if a %s fails, and continues after a restart', async operation => {
    const [a, b] = [await open('a'), await open('b'), await open('c')]
    const errors: Error[] = []
    b.group.on('error', error => errors.push(error))
    const disk = sim.disk('b', 'log')
    disk.failing = operation
    const end = new Promise<void>(resolve => b.group.once('left', resolve))
    for (let i = 1; i <= 5; i++) await sim.until(a.group.send(`m${i}`))
    await sim.until(end)
    expect(errors).toMatchObject([{ code: 'ERR_TUTTI_LOG' }])
    await expect(sim.until(b.group.send('late'))).rejects.toMatchObject({ cause: errors[0] })
    disk.failing = undefined
    const again = await open('b')
    await sim.runUntil(() => messages(again).length === 5)
    expect(messages(again)).toEqual(messages(a))
  })
})

describe('a newcomer that founds a group while the members with its history are down (R16)', () => {
  const errorsOf = ({ group }: Opened) => {
    const errors: unknown[] = []
    group.on('error', error => errors.push(error))
    return errors
  }

  async function crashed(): Promise<void> {
    const [, b] = [await open('a'), await open('b'), await open('c')]
    for (const text of ['one', 'two']) await sim.until(b.group.send(text))
    await sim.run(1_000)
    for (const name of ['a', 'b', 'c']) sim.crash(name)
  }

  test('gives way to them', { tags: 'slow' }, async () => {
    await crashed()
    const young = await open('d')
    await sim.runUntil(() => young.log.includes('view d'))
    const [a] = await Promise.all(['a', 'b', 'c'].map(name => open(name)))
    await sim.runUntil(() => young.group.view.members.length === 4)
    await sim.until(young.group.send('three'))
    await sim.runUntil(() => messages(a).length === 3 && messages(young).length === 3)
    expect(messages(young)).toEqual(['1 one', '2 two', '3 three'])
    expect(messages(a)).toEqual(messages(young))
  })

  test('and sends messages: neither side loses any, and both report the conflict', async () => {
    await crashed()
    const young = await open('d')
    await sim.until(young.group.send('young'))
    const again = await Promise.all(['a', 'b', 'c'].map(name => open(name)))
    const errors = [young, ...again].map(errorsOf)
    await sim.until(again[0].group.send('three'))
    await sim.until(young.group.send('younger'))
    await sim.runUntil(() => errors.every(({ length }) => length > 0))
    for (const each of errors) expect(each).toMatchObject([{ code: 'ERR_TUTTI_LINEAGE' }])
    for (const each of again) expect(messages(each)).toEqual(['1 one', '2 two', '3 three'])
    expect(messages(young)).toEqual(['1 young', '2 younger'])
  })

  test('is not joined by one of them that returns alone', { tags: 'slow' }, async () => {
    await crashed()
    await open('d')
    const waiting: string[] = []
    const joining = sim.join('orders', {
      packetBytes: 512,
      name: 'c',
      log: { dir: 'log' },
      waiting: ({ remedy }) => waiting.push(remedy),
    })
    joining.catch(() => {})
    await sim.runUntil(() => waiting.length > 0)
    expect(waiting[0]).toMatch(/lost its quorum, because a and b are missing/)
    await Promise.all([open('a'), open('b')])
    const group = await sim.until(joining)
    await sim.runUntil(() => group.view.members.length === 4)
  })
})
