import { pack } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test, vi } from 'vitest'
import { ByzantineEngine } from '../../../src/protocol/byzantine/engine.js'
import { Upgrade } from '../../../src/protocol/byzantine/epochs/upgrade.js'
import { digestOf } from '../../../src/protocol/byzantine/roster.js'
import { StateTable } from '../../../src/services/byzantine/state-table.js'
import { channelTag, classOfChannel } from '../../../src/wire/channel-tags.js'
import { type App, ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const SMALL = { hasState: true, checkpointBytes: 65_536 }
const open = ({ group }: App) => ReplicatedMap.open<unknown>(group, 'm')
const planted = { snapshot: () => '["planted"]', restore() {} }

/** Sends on a reserved channel, as only a faulty member can. */
function inject({ group }: App, channel: string, data: Uint8Array): void {
  const spy = vi.spyOn(ByzantineEngine.prototype, 'submit').mockImplementation(function (this: ByzantineEngine) {
    spy.mockRestore()
    return this.submit(data, null, classOfChannel(channelTag(channel)))
  })
  group.offer('')
}

describe('checkpoints', () => {
  test.each([
    ['signs another state', { state: planted }, []],
    ['signs the right digest and sends other bytes', {}, ['poison']],
  ] as const)('a provider that %s cannot plant it', async (_, setup, lies) => {
    allowWarnings('ERR_TUTTI_STATE')
    const world = new ByzantineWorld(SMALL)
    const [a, b, , d] = await world.startAll('abcd', { a: setup })
    const [source, copy] = await Promise.all([b, d].map(open))
    const events: string[] = []
    d.group.on('excluded', (_, reason) => events.push(reason))
    d.group.on('rejoining', (_, reason) => events.push(`rejoining: ${reason}`))
    copy.on('replaced', () => events.push('replaced'))
    world.impair({ loss: 1 }, { to: 'd' })
    const sent = d.group.send('decided while d heard nothing')
    await world.until(source.set('k', 1))
    await world.talk(b, 14)
    await world.run(300)
    a.liar.lies = lies
    world.heal()
    world.pause('d', 300)
    await world.until(sent)
    await world.run(600)
    expect([d.texts, copy.get('k'), events.sort()]).toEqual([b.texts, 1, ['rejoining: slow', 'replaced', 'slow']])
    if (lies.length > 0) expect(d.group.stats().dropped.digest).toBeGreaterThan(0)
    else expect(a.errors[0].message).toContain('differs from the checkpoints of')
    expect(b.errors).toEqual([])
  })

  test('a failing snapshot is reported, and a failing restore rejects join', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_STATE')
    const world = new ByzantineWorld(SMALL)
    const fail = () => Promise.reject(new Error('broken'))
    const broken = { state: { snapshot: fail, restore: fail } }
    const [a] = await world.startAll('abc', { a: broken })
    await world.talk(a, 12)
    expect(a.errors[0]).toMatchObject({ code: 'ERR_TUTTI_STATE', message: 'state.snapshot failed: broken' })
    await expect(world.startAll('d', { d: broken })).rejects.toThrow('state.restore failed: broken')
  })
})

describe('replicated states', () => {
  test('a map opens late, after its only holder is gone, and after a restart of all members', {
    tags: 'slow',
  }, async () => {
    const world = new ByzantineWorld({ log: { dir: 'log' }, checkpointBytes: 131_072 })
    const [a, b, c] = await world.startAll()
    await world.until((await open(a)).set('first', new Date(5)))
    await world.until(a.group.leave())
    const maps = await Promise.all([b, c].map(open))
    await world.until(maps[0].set('large', 'x'.repeat(70_000)))
    await world.until(Promise.all([...maps, ...maps].map(map => map.update('n', n => Number(n ?? 0) + 1))))
    for (const name of 'bcd') world.crash(name, { losesPower: true })
    expect([maps[0].size, maps[1].get('first')]).toEqual([3, new Date(5)])
    for (const app of await world.startAll())
      expect(Object.fromEntries(await open(app))).toEqual({ first: new Date(5), large: 'x'.repeat(70_000), n: 4 })
  })

  test('a map takes the same keys as in an ordinary group', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, b, c] = await world.startAll()
    const [map] = await Promise.all([a, b].map(open))
    const keys = [7, '7', 8n, false, null] as string[]
    // Large enough for a snapshot.
    for (const key of keys) expect(await world.until(map.add(key, 'x'.repeat(14_000)))).toBe(true)
    await world.run(100)
    expect([...(await open(c)).keys()]).toEqual(keys)
    await world.until(Promise.all(keys.map(key => map.delete(key))))
    expect([map.size, a.warnings, a.errors]).toEqual([0, [], []])
  })

  test('a snapshot replaces the changes, even if one holder lies', async () => {
    allowWarnings('ERR_TUTTI_STATE')
    const world = new ByzantineWorld()
    const [a, b, c, d] = await world.startAll()
    const sum = { initial: () => 0, apply: vi.fn((total: number, text: string) => total + text.length) }
    await a.group.replicate('sum', { initial: () => 0, apply: () => -1 })
    const [replica] = await Promise.all([b, c].map(({ group }) => group.replicate('sum', sum)))
    await world.until(replica.send('x'.repeat(70_000)))
    await world.run(100)
    sum.apply.mockClear()
    expect((await d.group.replicate('sum', sum)).state).toBe(70_000)
    expect(sum.apply).not.toHaveBeenCalled()
    expect([a.errors.length, b.errors.length]).toEqual([1, 0])
  })

  test('malformed changes and service messages leave the others running, with one warning', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll()
    const map = await open(b)
    const changes = [null, 7, { value: 1 }, { set: [5], value: 1 }, { set: 'k', extra: 1 }].map(change => pack(change))
    const messages = [
      ...[...changes, Uint8Array.of(0xc1)].map(change => ['change', 'map m', 1, change]),
      ['attest', 'map m', 0, 'x', 2 ** 40],
      ['part', 'map m', 0, -1, Uint8Array.of(1)],
      ['drop', 'map m'],
      null,
    ]
    for (const channel of ['byzantine-states', 'replicas', 'requests', 'durable', 'state', 'history', 'settled'])
      for (const message of messages) inject(a, `tutti:${channel}`, pack(message))
    await world.run(20)
    await world.until(map.set('k', 1))
    expect([[...map], b.errors, b.warnings]).toEqual([[['k', 1]], [], ['TUTTI_BAD_CHANGE']])
    expect(b.group.stats().dropped.message).toBeGreaterThan(0)
  })

  test('a flood of messages does not stall members that only use states', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld({
      receive: false,
      reads: false,
      log: { dir: 'log' },
      limits: { windowBytesMax: 16_384 },
    })
    const [a, b] = await world.startAll()
    const map = await open(b)
    await world.until(a.group.send('x'.repeat(70_000)))
    await world.until(map.set('k', 1))
    expect([map.get('k'), world.reports]).toEqual([1, []])
  })

  test('a flood on a channel that nobody reads does not stall them either', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld({
      receive: false,
      reads: false,
      log: { dir: 'log' },
      limits: { windowBytesMax: 16_384 },
    })
    const apps = await world.startAll()
    const [feed] = apps.map(({ group }) => group.channel('feed'))
    const map = await open(apps[1])
    for (let i = 0; i < 10; i++) await world.until(feed.send('x'.repeat(10_000)))
    await world.until(map.set('k', 1))
    expect([map.get('k'), world.reports]).toEqual([1, []])
  })

  test('contended updates all succeed, and the members take turns', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const apps = await world.startAll()
    const maps = await Promise.all(apps.map(open))
    // The first change carries the certificate of the level, once all have signed it.
    await world.run(300)
    await world.until(maps[0].set('n', 0))
    await world.run(20)
    const winners: string[] = []
    maps[0].on('change', (_, __, from) => winners.push(from.name))
    const count = async (map: ReplicatedMap<unknown>) => {
      for (let i = 0; i < 5; i++) await map.update('n', n => Number(n) + 1)
    }
    await world.until(Promise.all(maps.map(count)), 240)
    await world.run(20)
    expect([maps[0].get('n'), apps.flatMap(({ errors }) => errors)]).toEqual([20, []])
    expect(new Set(winners.slice(0, 7)).size).toBe(4)
  })

  test('increment, sync and watch work, and a faulty member cannot send the changes that this mode lacks', async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    const world = new ByzantineWorld()
    const [a, ...others] = await world.startAll()
    const maps = await Promise.all(others.map(open))
    const watcher = maps[0].watch()
    expect((await world.until(Promise.all(maps.map(map => map.increment('n'))))).sort()).toEqual([1, 2, 3])
    for (const change of [
      { set: 'n', value: 9, ttl: [1, 1] },
      { set: 'n', value: 9, ephemeral: true },
      { delete: 'n', ifIndex: 1, id: 1 },
      { increment: 'n', by: 1, id: 1 },
      { update: [['m', 0, 9]], id: 1 },
    ])
      inject(a, 'tutti:byzantine-states', pack(['change', 'map m', 1, pack(change)]))
    for (const call of [
      maps[0].set('n', 0, { ttl: 5 }),
      maps[0].add('m', 0, { ephemeral: true }),
      maps[0].delete('n', { if: () => true }),
      maps[0].increment('m', 1, { ttl: 5 }),
      maps[0].updateMany(['m', 'n'], () => [1, 2]),
    ].map(call => call.catch(({ code }) => code)))
      expect(await call).toBe('ERR_TUTTI_UNSUPPORTED')
    await world.run(100)
    await world.until(maps[0].sync())
    await world.until(others[0].group.leave())
    const values: unknown[] = []
    for await (const { value } of watcher) values.push(value)
    expect(values).toEqual([1, 2, 3])
  })

  test('a member that loses a race and never tries again delays an update only once', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll()
    const map = await open(b)
    await world.until(map.set('n', 0))
    inject(a, 'tutti:byzantine-states', pack(['change', 'map m', 1, pack({ set: 'n', value: 9, ifIndex: 99, id: 1 })]))
    const count = async () => {
      for (let i = 0; i < 5; i++) await map.update('n', n => Number(n) + 1)
    }
    await world.until(count(), 400)
    expect(map.get('n')).toBe(5)
  })

  test('B21: the new rules start with the signatures of all members, and with no fewer', { tags: 'slow' }, async () => {
    const upgrade = vi.spyOn(StateTable.prototype, 'upgrade')
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll('abc')
    const map = await open(b)
    const signed = a.liar.signing.sign(`tutti-byzantine-1 ${a.liar.signing.roster.digest} level 1`)
    inject(a, 'tutti:byzantine-states', pack(['upgrade', Buffer.concat([signed, signed, signed, signed])]))
    await world.until(map.set('k', 1))
    await world.run(50)
    expect(upgrade).not.toHaveBeenCalled()
    await world.startAll('d')
    await world.until(map.set('k', 2))
    await world.run(50)
    expect(new Set(upgrade.mock.contexts).size).toBe(4)
    upgrade.mockRestore()
  })

  test('B21: a process that stands by does not sign, because one without the level may run with its key', async () => {
    const upgrade = vi.spyOn(StateTable.prototype, 'upgrade')
    const announce = Upgrade.prototype.announce
    let silent: Upgrade | undefined
    const withheld = vi.spyOn(Upgrade.prototype, 'announce').mockImplementation(function (this: Upgrade, ...args) {
      silent ??= Object.defineProperty(this, 'certificate', { value: undefined })
      return this === silent ? announce.call(this, true, 0) : announce.apply(this, args)
    })
    const world = new ByzantineWorld()
    const first = world.spawn('a')
    await world.run(100)
    const [b] = await world.startAll('bcd')
    await world.until(first)
    const map = await open(b)
    void world.spawn('a', { host: 'next' }).catch(() => {})
    await world.run(1_000)
    await world.until(map.set('k', 1))
    await world.run(50)
    const upgrades = upgrade.mock.calls.length
    for (const spy of [upgrade, withheld]) spy.mockRestore()
    expect(upgrades).toBe(0)
  })

  test('small states get snapshots before they fill a quota, and after the upgrade if they have filled it', {
    tags: 'slow',
  }, () => {
    const change = new Uint8Array(60_000)
    const base = Uint8Array.of(1)
    const compact = (table: StateTable) => {
      for (const name of table.takeSwept()) {
        const { target } = table.get(name)!
        for (const member of [0, 1]) table.attest(name, member, target, digestOf(base), 1)
        table.part(name, 1, target, 0, base)
      }
    }
    const fill = (table: StateTable, prefix: string) =>
      Array.from({ length: 600 }, (_, i) => {
        compact(table)
        return table.change(prefix + i, 0, i, change)
      })
    const [table, restored] = [0, 1].map(() => new StateTable({ size: 4, faultsMax: 1 }))
    expect(fill(table, 'old')).toContain(false)
    table.upgrade(1)
    expect(table.change('old0', 0, 1, change)).toBe(false)
    compact(table)
    restored.restore(structuredClone(table.content))
    expect(fill(restored, 'new')).not.toContain(false)
  })

  test('a target without a snapshot moves on, and a certified one stays', () => {
    const table = new StateTable({ size: 4, faultsMax: 1 })
    table.upgrade(1)
    const change = new Uint8Array(3_000_000)
    const targets = (count: number) =>
      Array.from({ length: count }, () => table.change('s', 0, 1, change) && table.get('s')!.target)
    expect(targets(4)).toEqual([1, 1, 3, 3])
    for (const member of [0, 1]) table.attest('s', member, 3, digestOf('s'), 1)
    expect(targets(3)).toEqual([3, 3, 3])
  })

  test('a sender fills only its own quota, which only the attested snapshot frees', () => {
    const table = new StateTable({ size: 4, faultsMax: 1 })
    const change = new Uint8Array(2 ** 24)
    expect([1, 2, 3].map(index => table.change('s', 0, index, change))).toEqual([true, true, false])
    expect(table.change('s', 1, 4, pack(1))).toBe(true)
    const [real, wrong] = [Uint8Array.of(1), Uint8Array.of(2)]
    table.attest('s', 0, 1, digestOf(wrong), 1)
    table.attest('s', 0, 1, digestOf(wrong), 1)
    table.part('s', 0, 1, 0, wrong)
    for (const member of [0, 1]) table.attest('s', member, 1, digestOf(real), 1)
    table.part('s', 0, 1, 0, wrong)
    expect(table.get('s')!.base).toBeNull()
    table.part('s', 1, 1, 0, real)
    expect(table.get('s')!.base).toEqual(real)
    expect(table.change('s', 0, 5, pack(1))).toBe(true)
  })
})
