import { type ExportStream, exportTo } from 'tutti/export'
import { lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import type { Application } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { GUEST, MajorityWorld } from '../majority/world.js'

/** A stream outside the group, which takes nothing while it is down. */
class Stream implements ExportStream {
  readonly name = 'orders'
  readonly texts: string[] = []
  isDown = false
  #token = 0n
  last = async () => this.#token
  append: ExportStream['append'] = async messages => {
    if (this.isDown) return new Promise(() => {})
    if (messages[0].token <= this.#token) return 0
    this.#token = messages.at(-1)!.token
    this.texts.push(...messages.map(({ data }) => Buffer.from(data).toString()))
    return messages.length
  }
}

describe.each(['all', 'majority'] as const)('with confirm: %s', confirm => {
  async function start() {
    const world = new MajorityWorld()
    const [a, b, c] = await world.found(undefined, { confirm })
    const slow = (ms: number) => {
      for (const name of 'bc') world.disk(name, 'log').syncDelayMs = ms
    }
    /** b and c lose what they have not written, and continue while a is cut off. */
    const loseTail = async () => {
      world.partition(['a'])
      world.cutPower('b', 'c')
      return Promise.all([...'bc'].map(name => world.spawn(name, { confirm })))
    }
    return { world, a, b, c, slow, loseTail }
  }

  test('no copy has a change before a quorum of disks, and later events keep their order (R22)', async () => {
    const { world, a, b, slow } = await start()
    const guest = await world.spawn('guest', GUEST)
    const maps = await Promise.all([a, b, guest].map(each => world.openMap(each)))
    const seen: unknown[] = []
    for (const type of ['message', 'told'] as const)
      guest.group.on(type, each => seen.push([each.text(), maps[2].get('k')]))
    await world.run(100)
    slow(300)
    const sent = Promise.all([a.group.send('before'), maps[0].set('k', 1), a.group.send('after')])
    await world.run(100)
    await a.group.tell('guest', 'told')
    await world.run(100)
    expect(maps.map(map => map.size)).toEqual([0, 0, 0])
    await world.until(sent)
    await world.run(10)
    expect(seen).toEqual([
      ['before', undefined],
      ['after', 1],
      ['told', 1],
    ])
  })

  test('a lock passes on only when its release is durable, so tokens rise whatever the clocks say (R22)', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_MESSAGES_REMOVED')
    const { world, a, loseTail } = await start()
    const tokens: bigint[] = []
    void lock(a.group, 'k', () => world.sleep(1_000).then(() => world.stall('write', 'b', 'c')))
    void lock(a.group, 'k', ({ token }) => tokens.push(token))
    await world.run(2_000)
    for (const name of 'bc') world.setClock(name, -60_000)
    expect(tokens).toEqual([])
    const [b] = await loseTail()
    await world.until(lock(b.group, 'k', ({ token }) => tokens.push(token)))
    world.heal()
    await world.runUntil(() => tokens.length === 2)
    expect(tokens[1]).toBeGreaterThan(tokens[0])
  })

  test('an excluded member drops the changes that wait, and keeps its direct messages (R23)', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_MESSAGES_REMOVED')
    const { world, a, b, loseTail } = await start()
    const [map, seen] = [await world.openMap(a), [] as string[]]
    map.on('change', key => seen.push(key))
    a.group.on('told', message => seen.push(message.text()))
    await world.run(100)
    world.stall('write', 'b', 'c')
    const fate = map.set('lost', 1).catch(({ code }) => code)
    await world.run(50)
    await b.group.tell('a', 'told')
    await world.run(50)
    await loseTail()
    world.heal()
    expect(await world.until(fate)).toBe('ERR_TUTTI_FATE_UNKNOWN')
    await world.until(map.set('kept', 1))
    expect(seen).toEqual(['told', 'kept'])
  })

  test('the last server gets its view, although a change before it can no longer become durable', async () => {
    const { world, a, b, c } = await start()
    const map = await world.openMap(a)
    await world.until(c.group.leave())
    await world.until(map.sync())
    world.drop(
      ({ from, isData, control }) => !isData && (control?.stored != null || (from === 'a' && control === null)),
    )
    map.set('k', 1).catch(() => {})
    await world.until(b.group.leave())
    expect([a.group.view.members.length, map.size]).toEqual([1, 0])
    world.drop(() => false)
    await world.spawn('b', { confirm })
    await world.runUntil(() => map.get('k') === 1)
  })

  test('a checkpoint leaves out the changes that wait (R22)', async () => {
    const { world, a, b, slow } = await start()
    const map = await world.openMap(b)
    await world.until(map.set('first', 1))
    slow(300)
    void map.set('second', 2)
    await world.run(50)
    const { index } = await world.until(a.group.checkpoint())
    expect(a.group.channel('any').messaging.context.journal!.persisted.checkpointIndex).toBe(index)
  })

  test('members ask if the announcements of the disks are lost', { tags: 'slow' }, async () => {
    const { world, a, b } = await start()
    const maps = await Promise.all([a, b].map(each => world.openMap(each)))
    world.drop(({ control }) => control?.stored != null)
    void maps[0].set('k', 1)
    await world.run(100)
    expect(maps.map(map => map.get('k'))).toEqual([1, 1])
  })

  test('a joiner gets the log through a closed gate, and its disk then opens it', { tags: 'slow' }, async () => {
    const { world, a, c } = await start()
    const map = await world.openMap(a)
    await world.until(c.group.leave())
    await world.fill(a, 20)
    world.crash('b')
    await world.spawn('c', { confirm })
    await world.until(map.set('k', 1), 5_000)
    expect(map.get('k')).toBe(1)
  })

  test.each(['group', 'channel'])(
    'an export of the %s never has an orphan (R22, R23)',
    { tags: 'slow' },
    async kind => {
      allowWarnings('TUTTI_MESSAGES_REMOVED')
      const { world, a, loseTail } = await start()
      const [stream, source] = [new Stream(), kind === 'group' ? a.group : a.group.channel('orders')]
      const exported = exportTo(source, stream).on('failed', () => {})
      await world.run(2_000)
      await world.until(source.send('one').then(() => exported.flush()))
      world.stall('write', 'b', 'c')
      await world.until(source.send('orphan', { durable: false }))
      await world.run(100)
      const others = await loseTail()
      world.heal()
      await world.run(5_000)
      // Only the most senior server writes.
      for (const { group } of others)
        await world.until(group.leave().then(() => world.spawn(group.self.name, { confirm })))
      await world.until(source.send('two').then(() => exported.flush()))
      expect(stream.texts).toEqual(['one', 'two'])
    },
  )
})

test('the export of a channel continues from checkpoints and logs after a restart of all', {
  tags: 'slow',
}, async () => {
  const [world, stream] = [new MajorityWorld(), new Stream()]
  const open = async (servers: Application[]) => {
    await world.until(Promise.all(servers.map(({ group }) => exportTo(group.channel('orders'), stream).ready)))
    return servers
  }
  const servers = await open(await world.found())
  const orders = Array.from({ length: 20 }, (_, i) => `${i}`.padEnd(500))
  for (const [i, order] of orders.entries()) {
    stream.isDown = i > 2
    await world.until(servers[0].group.channel('orders').send(order, { durable: true }))
    if (i % 6 === 5) await world.until(Promise.all(servers.map(({ group }) => group.checkpoint())))
  }
  world.cutPower('a', 'b', 'c')
  stream.isDown = false
  await open(await world.restart('a', 'b', 'c'))
  await world.run(5_000)
  expect(stream.texts).toEqual(orders)
})
