import { pino } from 'pino'
import { lock } from 'tutti/lock'
import { Simulation } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { EVERY_CASE, SOAK } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'

const code = (name: string) => ({ code: `ERR_TUTTI_${name}` })
const LOGGED = { log: { dir: 'log' }, hasState: true, checkpointBytes: 65_536 }

describe('order', () => {
  test('empty, small and oversized messages and channels arrive in one order despite loss and corruption', {
    tags: 'slow',
  }, async () => {
    const world = new ByzantineWorld({}, { loss: 0.05, corrupt: 0.002, duplicate: 0.02, reorder: 0.05 })
    const apps = await world.startAll('abcd', { b: { packetBytes: 512 } })
    const side: number[] = []
    apps[1].group.channel('side').on('message', ({ index }) => side.push(index!))
    const sends = apps.flatMap(({ group }) => [
      group.send(''),
      group.channel('side').send('s'),
      group.send(group.self.name),
    ])
    await world.until(Promise.all([...sends, apps[2].group.send('x'.repeat(120_000))]))
    await world.runUntil(() => apps.every(({ texts }) => texts.length === 9))
    expect(side).toHaveLength(4)
    expect(world.check()).toEqual([])
  })

  test('a member behind a smaller MTU receives long messages', async () => {
    const world = new ByzantineWorld()
    const joining = world.startAll('abcd', { d: { packetBytes: 1_232 } })
    world.impair({ bytesMax: 1_232 }, { to: 'd' })
    const [a, , , d] = await joining
    await world.until(a.group.send('x'.repeat(5_000)))
    await world.run(10)
    expect(d.texts).toEqual(['x'.repeat(5_000)])
  })

  test('a crashed primary costs less than a second, once', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [, b] = await world.startAll()
    world.crash('a')
    await world.until(b.group.send('first'), 1_000)
    await world.until(b.group.send('second'), 20)
    expect(b.texts).toEqual(['first', 'second'])
  })

  test('a primary that keeps deciding cannot censor a sender', async () => {
    const world = new ByzantineWorld()
    const [a, b, , d] = await world.startAll()
    Object.assign(a.liar, { lies: ['censor'], victim: 3 })
    void d.group.send('censored')
    for (let i = 0; i < 20; i++) await world.talk(b, 1)
    expect(b.texts.indexOf('censored')).toBeGreaterThan(5)
  })

  test('a claim that the primary has missed is passed on before the round ends', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, , , d] = await world.startAll()
    world.cut('d', 'a')
    await world.until(d.group.send('gossiped'), 200)
    await world.run(20)
    expect(a.texts).toEqual(['gossiped'])
  })

  test('twins are masked and convicted, and a later process learns the proof', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, ...honest] = await world.startAll()
    const twin = await world.twin('a')
    await world.until(Promise.all([a.group.send('left'), twin.send('right')]))
    await world.run(300)
    expect(honest.map(({ faults }) => faults.map(({ member }) => member.name))).toEqual([['a'], ['a'], ['a']])
    expect(world.check()).toEqual([])
    world.crash('d')
    const [d] = await world.startAll('d')
    await world.run(600)
    expect(d.faults.map(({ proof }) => proof.member)).toEqual(['a'])
  })

  test('an outsider that replays packets changes nothing', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    world.intrude()
    const [a, b] = await world.startAll()
    await world.talk(a, 20)
    expect(b.texts).toHaveLength(20)
    expect(b.group.stats().dropped.source).toBeGreaterThan(0)
  })

  test('leave delivers what was offered, and times out without a quorum', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, b, c] = await world.startAll('abc')
    a.group.offer('last')
    await world.until(a.group.leave())
    expect(c.texts).toEqual(['last'])
    const sent = b.group.send('never').catch(error => error)
    await expect(world.until(b.group.leave())).rejects.toMatchObject(code('LEAVE_TIMEOUT'))
    expect(await sent).toMatchObject(code('FATE_UNKNOWN'))
  })
})

describe('waits', { tags: 'slow' }, () => {
  test('without a quorum, a send reports whom it waits for, and continues later', async () => {
    const world = new ByzantineWorld()
    const [a] = await world.startAll()
    const blocks: unknown[] = []
    a.group.on('blocked', (...block) => blocks.push(block))
    world.partition(['a', 'b'])
    const sent = a.group.send('x')
    await world.run(3_000)
    expect(blocks.at(-1)).toEqual(['no-quorum', ['c', 'd']])
    expect(world.reports).toContainEqual(
      expect.objectContaining({ call: 'send', reason: 'no-quorum', members: ['c', 'd'] }),
    )
    expect(a.group.hasQuorum).toBe(false)
    world.heal()
    await world.until(sent)
  })

  test('k members that do not read are left behind; k + 1 stop the senders', async () => {
    const world = new ByzantineWorld({ limits: { windowBytesMax: 16_384 } })
    const [a, , c, d] = await world.startAll('abcd', { c: { reads: false }, d: { reads: false } })
    const sent = Promise.all(Array.from({ length: 20 }, (_, i) => a.group.send(String(i).padEnd(8_000))))
    await world.run(4_000)
    expect(a.texts.length).toBeLessThan(12)
    expect(world.reports.at(-1)).toMatchObject({ reason: 'window', members: ['c', 'd'] })
    c.group.on('message', () => {})
    await world.until(sent)
    expect(d.group.stats().messagesIn).toBeLessThan(12)
  })
})

describe('restarts', () => {
  test('B17: a member without a log does not vote again where it may have voted', async () => {
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll()
    await world.talk(a, 2)
    world.impair({ loss: 1 }, { to: ['c', 'd'] })
    a.group.offer('undecided')
    await world.run(5)
    world.crash('a')
    const restarted = world.spawn('a')
    await world.run(1_000)
    expect(world.auditor.lives.get('a#2')!.frames).toEqual([])
    world.heal()
    await world.until(restarted)
    world.crash('d')
    await world.talk(b, 2)
    expect(world.check()).toEqual([])
  })

  test('an idle group without logs survives a rolling restart', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld({ hasState: true, checkpointBytes: 65_536 })
    const [a] = await world.startAll()
    await world.talk(a, 10)
    for (const name of 'abcd') {
      world.crash(name)
      const [next] = await world.startAll(name)
      await world.run(20)
      expect(next.texts).toEqual(a.texts)
    }
  })

  test('B10: a power cut of all members at any step of a height loses nothing that was delivered', {
    tags: 'slow',
  }, async () => {
    const outcomes = new Set<number>()
    for (let cutMs = 0; !outcomes.has(4); cutMs += SOAK ? 0.05 : EVERY_CASE ? 0.5 : 1.5) {
      const world = new ByzantineWorld(LOGGED)
      const before = await world.startAll()
      await world.talk(before[1], 1)
      before[0].group.offer('in doubt')
      await world.run(cutMs)
      outcomes.add(before.filter(({ texts }) => texts.length === 2).length)
      for (const name of 'abcd') world.crash(name, { losesPower: true })
      const [, b] = await world.startAll('abd')
      await world.until(b.group.send('after', { durable: true }))
      await world.run(300)
      for (const { texts } of before) expect(b.texts.slice(0, texts.length)).toEqual(texts)
      expect(world.check()).toEqual([])
    }
    expect(outcomes).toContain(0)
  })

  test('a log keeps two checkpoints, and refuses other options', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld(LOGGED)
    const [a] = await world.startAll()
    await world.talk(a, 20)
    await world.until(a.group.leave())
    const disk = world.disk('a', 'log')
    const log = await world.until(disk.open({ group: 'g', salt: 1, sync: 'never' }))
    expect(log.checkpoints).toHaveLength(2)
    disk.crash()
    await expect(world.startAll('a', { a: { hasState: false } })).rejects.toThrow('other members, keys or settings')
    await expect(world.join('g', { name: 'a', log: LOGGED.log })).rejects.toThrow('belongs to a Byzantine group')
    const [again] = await world.startAll('a')
    await world.run(20)
    expect(again.texts).toEqual(a.texts)
  })

  test('the log of a crash-tolerant group is refused', async () => {
    const world = new ByzantineWorld(LOGGED)
    await world.until((await world.join('g', { name: 'a', log: LOGGED.log })).leave())
    await expect(world.startAll('a')).rejects.toThrow('belongs to a crash-tolerant group')
  })

  test('a survivor of another history stops with an error', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_LINEAGE')
    const world = new ByzantineWorld()
    const [, , , d] = await world.startAll()
    world.partition(['d'])
    for (const name of 'abc') world.crash(name)
    await world.startAll('abc')
    world.heal()
    await world.run(600)
    expect(d.errors).toMatchObject([code('LINEAGE')])
  })
})

describe('errors', () => {
  const byzantine = { key: 'a', members }

  test.each([
    [{ byzantine: { key: 'a', members: { ...members, e: 'e' } } }, 'OPTION', 'not 5'],
    [{ byzantine: { key: 'a', members: ['a'] } }, 'OPTION', 'plain object'],
    [{ byzantine: { key: 'b', members } }, 'OPTION', 'the public key of b'],
    [{ byzantine: { members } }, 'OPTION', 'byzantine.key'],
    [{ byzantine: { key: 'a', members: { ...members, d: 'c' } } }, 'OPTION', 'same key'],
    [{ name: 'e' }, 'OPTION', 'one of byzantine.members'],
    [{ expect: 5 }, 'OPTION', 'expect'],
    [{ order: 'fifo' }, 'UNSUPPORTED', 'fifo'],
    [{ partition: 'continue' }, 'UNSUPPORTED', 'continue'],
    [{ witness: true }, 'UNSUPPORTED', 'witness'],
  ])('join refuses %j', async (options, name, text) => {
    const joining = new Simulation().join('g', { name: 'a', byzantine, ...(options as object) })
    await expect(joining).rejects.toMatchObject({ ...code(name), message: expect.stringContaining(text) })
  })

  test('a member with another list is refused, and the others continue', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_BYZANTINE_MISMATCH')
    const world = new ByzantineWorld()
    const [b] = await world.startAll('bcd')
    const a = { byzantine: { key: 'new', members: { ...members, a: 'new' } } }
    await expect(world.startAll('a', { a })).rejects.toMatchObject(code('MEMBERS'))
    await world.talk(b, 1)
  })

  test('two members with swapped keys are refused, and the others name them once', async () => {
    allowWarnings('TUTTI_BYZANTINE_MISMATCH')
    const world = new ByzantineWorld()
    const lines: string[] = []
    void world.spawn('c', { logger: pino({ level: 'warn' }, { write: line => lines.push(line) }) })
    void world.spawn('d')
    const swapped = { ...members, a: 'b', b: 'a' }
    for (const name of ['a', 'b'] as const) {
      const joining = world.startAll(name, { [name]: { byzantine: { key: swapped[name], members: swapped } } })
      await expect(joining).rejects.toMatchObject(code('MEMBERS'))
      expect(lines.filter(line => line.includes(`claims to be ${name}, signs with a key`))).toHaveLength(1)
    }
  })

  test.each([undefined, 'the secret of a test'])(
    'both sides warn if one omits the option; secret: %s',
    { tags: 'slow' },
    async secret => {
      allowWarnings('TUTTI_BYZANTINE_MISMATCH')
      const world = new ByzantineWorld({ secret })
      const [b] = await world.startAll('bcd')
      const lines: string[] = []
      const logger = pino({ level: 'warn' }, { write: line => lines.push(line) })
      await world.join('g', { name: 'a', secret, logger })
      await world.run(2_000)
      expect(lines).toEqual([expect.stringContaining('uses the Byzantine mode, and this process does not')])
      expect(b.warnings).toEqual(['TUTTI_BYZANTINE_MISMATCH'])
    },
  )

  test('whatever would trust a single member is refused', { tags: 'slow' }, async () => {
    const [{ group }] = await new ByzantineWorld().startAll()
    const calls = [
      () => group.tell('b', 'x'),
      () => group.channel('c').ask('b', 'x'),
      () => group.send('x', { order: 'causal' }),
      () => group.offer('x', { order: 'fifo' }),
      () => group.createWriteStream(),
      () => group.reform(),
      () => group.gone(group.self),
      () => group.checkpoint(),
      () => group.states(),
      () => group.acceptLoss('s'),
      () => group.dropState('s'),
      () => lock(group, 'l', () => {}),
    ]
    for (const call of calls)
      await expect((async () => call())(), String(call)).rejects.toMatchObject(code('UNSUPPORTED'))
  })
})
