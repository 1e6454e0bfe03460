import type { Group } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const counter = {
  initial: () => 0,
  apply: (state: number, change: number) => state + change,
}
const open = (group: Group) => sim.until(group.replicate('count', counter))

describe('a replicated state', () => {
  test('is the same at all members that open it, whenever they do', { tags: 'slow' }, async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    const first = await open(a)
    await sim.until(first.send(5))
    const others = await Promise.all([open(b), open(c)])
    expect(others.map(({ state }) => state)).toEqual([5, 5])
    await sim.until(Promise.all([first, ...others].map(each => each.send(1))))
    await sim.runUntil(() => [first, ...others].every(({ state }) => state === 8))
    const d = await sim.join('orders', { name: 'd', packetBytes: 512 })
    expect((await open(d)).state).toBe(8)
  })

  test('begins once if all open it at the same time', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c', 'd'])
    let begun = 0
    const options = { ...counter, initial: () => ++begun * 100 }
    const all = groups.map(group => group.replicate('count', options))
    const replicas = await sim.until(Promise.all(all))
    await sim.until(Promise.all(replicas.map(each => each.send(1))))
    expect(begun).toBe(1)
    await sim.runUntil(() => replicas.every(({ state }) => state === 104))
  })

  test('comes from another member if the first one fails meanwhile', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c', 'd'])
    const large = { initial: () => 'x'.repeat(300_000), apply: (state: string, change: string) => state + change }
    const text = (group: Group) => group.replicate('text', large)
    const [first] = await sim.until(Promise.all([text(groups[0]), text(groups[1])]))
    await sim.until(first.send('!'))
    const late = text(groups[2])
    await sim.run(3)
    sim.crash('a')
    expect((await sim.until(late)).state).toHaveLength(300_001)
  })

  test('survives an exclusion: the member gets the state of the others', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const replicas = await sim.until(Promise.all(groups.map(group => group.replicate('count', counter))))
    await sim.until(replicas[0].send(1))
    const log: number[] = []
    replicas[2].on('replaced', state => log.push(state))
    const heal = sim.partition(['a', 'b'], ['c'])
    await sim.until(replicas[0].send(10))
    heal()
    await sim.until(replicas[2].send(100))
    expect(log).toEqual([11])
    await sim.runUntil(() => replicas.every(({ state }) => state === 111))
  })

  test('has the state of the others when a change of an excluded member is rejected', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const replicas = await sim.until(Promise.all(groups.map(group => group.replicate('count', counter))))
    await sim.run(100)
    const heal = sim.partition(['a', 'b'], ['c'])
    const sent = replicas[2].send(100).catch(({ code }) => [code, replicas[2].state])
    await sim.until(replicas[0].send(10))
    heal()
    expect(await sim.until(sent)).toEqual(['ERR_TUTTI_EXCLUDED', 10])
  })

  test('keeps a change that waited for a quorum until the group was founded anew', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b'])
    const [a, b] = await sim.until(Promise.all(groups.map(group => group.replicate('count', counter))))
    await sim.until(a.send(1))
    await sim.runUntil(() => b.state === 1)
    sim.crash('a', { isSilent: true })
    await sim.run(3_000)
    const sent = b.send(10)
    await sim.run(10)
    groups[1].reform()
    await sim.until(sent)
    expect(b.state).toBe(11)
  })

  test('comes from a member that has received it meanwhile, if all that had it before are gone', {
    tags: 'slow',
  }, async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c', 'x', 'y'])
    await sim.until((await open(a)).send(5))
    sim.cut('x', 'b', { unicastOnly: true })
    const waiting = b.replicate('count', counter)
    await sim.run(50)
    const replica = await open(c)
    expect(replica.state).toBe(5)
    sim.crash('a')
    await sim.runUntil(() => b.view.members.length === 4)
    sim.heal()
    expect((await sim.until(waiting)).state).toBe(5)
  })

  test('is replaced before the changes that come after it', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const large = { initial: () => 'x'.repeat(1_000_000), apply: (state: string, change: string) => state + change }
    const replicas = await sim.until(Promise.all(groups.map(group => group.replicate('text', large))))
    const log: string[] = []
    replicas[2].on('replaced', state => log.push(state.slice(1_000_000)))
    replicas[2].on('change', change => log.push(change))
    const heal = sim.partition(['a', 'b'], ['c'])
    await sim.until(replicas[0].send('!'))
    heal()
    // Changes arrive while the member receives the state.
    for (let i = 0; log.length < 10; i++) {
      void replicas[0].send(String(i % 10), { safe: false })
      await sim.run(0.5)
    }
    expect(log.join('')).toBe(replicas[2].state.slice(1_000_000))
  })

  test('has the changes that have waited until this member continues without the others', {
    tags: 'slow',
  }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'], { partition: 'continue' })
    const replicas = await sim.until(Promise.all(groups.map(group => group.replicate('count', counter))))
    sim.partition(['a', 'b'], ['c'])
    // Nothing is sent without a quorum, so both changes come at the beginning of the new lineage.
    await sim.run(1_000)
    await sim.until(Promise.all([replicas[2].send(10), replicas[2].send(100)]))
    expect(replicas[2].state).toBe(110)
  })

  test('does not reach the messages of the group', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const log = listen(b)
    await sim.until((await open(a)).send(1))
    expect(log.filter(line => !line.startsWith('view'))).toEqual([])
  })

  test('stays equal if code of the application throws, and the group reports the error', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const log: string[] = []
    for (const group of groups)
      group.on('error', ({ code, message }) => log.push(`${group.self.name} ${code} ${message}`))
    const apply = (state: number, change: number) => {
      if (change > 5) throw new Error('too many')
      return state + change
    }
    const all = groups.map(group => group.replicate('count', { initial: () => 0, apply }))
    const replicas = await sim.until(Promise.all(all))
    replicas[2].on('change', change => {
      if (change === 2) throw new Error('no paper')
    })
    const outcomes = await sim.until(Promise.allSettled([1, 6, 2, 3].map(change => replicas[0].send(change))))
    expect(outcomes.map(({ reason }) => reason?.cause.message)).toEqual([undefined, 'too many', undefined, undefined])
    await sim.runUntil(() => replicas.every(({ state }) => state === 6))
    const why = 'ERR_TUTTI_LISTENER a listener of the group threw:'
    const failure = '`apply` of the replicated state count failed: too many. To refuse a change, use `return reply(…)`'
    const expected = ['a', 'b', 'c'].map(name => `${name} ERR_TUTTI_LISTENER ${failure}`)
    expect(log.sort()).toEqual([...expected, `c ${why} no paper`].sort())
  })

  test('is not opened if `initial` or `restore` throws, and can be opened again', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const broken = () => {
      throw new Error('no memory')
    }
    const error = { code: 'ERR_TUTTI_STATE', message: expect.stringContaining('no memory') }
    await expect(sim.until(a.replicate('count', { ...counter, initial: broken }))).rejects.toMatchObject(error)
    await sim.until((await open(a)).send(5))
    await expect(sim.until(b.replicate('count', { ...counter, restore: broken }))).rejects.toMatchObject(error)
    expect((await open(b)).state).toBe(5)
  })

  test('reports at both members that it cannot be sent', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const log: string[] = []
    a.on('error', ({ message }) => log.push(message))
    const jobs = { initial: () => ({}), apply: () => undefined }
    Object.assign((await sim.until(a.replicate('jobs', jobs))).state, { job() {} })
    const error = { code: 'ERR_TUTTI_STATE', message: expect.stringMatching(/jobs: snapshot failed at a: .*function/i) }
    await expect(sim.until(b.replicate('jobs', jobs))).rejects.toMatchObject(error)
    expect(log).toEqual([expect.stringMatching(/function/i)])
  })

  test('ends at a member that cannot restore it after an exclusion', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const restore = () => {
      throw new Error('no memory')
    }
    const first = await open(groups[0])
    const last = await sim.until(groups[2].replicate('count', counter))
    const options = { ...counter, restore: undefined as (() => number) | undefined }
    const replica = await sim.until(groups[1].replicate('count', options))
    const errors: string[] = []
    groups[1].on('error', ({ message }) => errors.push(message))
    options.restore = restore
    const heal = sim.partition(['a', 'c'], ['b'])
    await sim.until(first.send(1))
    heal()
    await sim.runUntil(() => errors.length === 1)
    await expect(sim.until(replica.send(1))).rejects.toThrow('restore failed: no memory')
    await sim.until(last.send(1))
  })

  test('can be opened once at a member, and again after it was closed', async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    const replica = await open(a)
    await expect(open(a)).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
    replica.close()
    await expect(replica.send(1)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    expect((await open(a)).state).toBe(0)
  })
})

describe('a member that opens a replicated state', () => {
  test('gets an error if it leaves before, or has left', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    await open(a)
    const opening = expect(b.replicate('count', counter)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
    await sim.until(b.leave())
    await opening
    await expect(b.replicate('count', counter)).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  })

  test('gets it from another one if the first one closes its copy meanwhile', { tags: 'slow' }, async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    const first = await open(a)
    await sim.until(first.send(5))
    await open(b)
    const late = c.replicate('count', counter)
    // c asks a for the state as soon as it has the answers. The request arrives after a has closed its copy.
    const end = sim.impair({ delayMs: [50, 50] }, { from: 'c', to: 'a' })
    await sim.run(20)
    first.close()
    end()
    expect((await sim.until(late)).state).toBe(5)
  })

  test('waits for no member that waits for it', { tags: 'slow' }, async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const replicas = await sim.until(Promise.all(groups.map(group => group.replicate('count', counter))))
    await sim.until(replicas[0].send(5))
    // Each copy closes and opens again, so that a member may ask another one that has just lost its copy.
    for (let round = 0; round < 20; round++) {
      const opened = groups.map(async (group, i) => {
        await sim.sleep((i * round) / 10)
        replicas[i].close()
        replicas[i] = await group.replicate('count', counter)
      })
      await sim.until(Promise.all(opened))
    }
    await sim.until(replicas[2].send(1))
    await sim.runUntil(() => new Set(replicas.map(({ state }) => state)).size === 1)
  })
})

describe('a replicated map', { tags: 'slow' }, () => {
  test('has the same entries at all members, and reports changes', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const [ma, mb] = await sim.until(Promise.all([a, b].map(group => ReplicatedMap.open<unknown>(group, 'cues'))))
    const log: string[] = []
    mb.on('change', (key, value, from) => log.push(`${from.name}: ${key} ${JSON.stringify(value)}`))
    mb.on('clear', from => log.push(`${from.name}: clear`))
    const value = { at: new Date(12), tags: new Set(['x']), bytes: Buffer.from([1, 2]), more: new Map([[1, 2n]]) }
    await sim.until(ma.set('go', value))
    await sim.until(mb.set('stop', 1))
    await sim.until(ma.delete('stop'))
    expect([...mb]).toEqual([['go', value]])
    expect([mb.size, mb.has('go'), mb.has('stop'), mb.get('stop')]).toEqual([1, true, false, undefined])
    await sim.until(ma.clear())
    await sim.runUntil(() => log.length === 4)
    expect(log.slice(1)).toEqual(['b: stop 1', 'a: stop undefined', 'a: clear'])
  })

  test('loses no update of members that write at the same time', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open<number>(group, 'numbers'))))
    const updates = maps.flatMap(map => Array.from({ length: 10 }, () => map.update('count', (n = 0) => n + 1)))
    const values = await sim.until(Promise.all(updates))
    expect(values.sort((x, y) => x - y)).toEqual(Array.from({ length: 30 }, (_, i) => i + 1))
    expect((await sim.until(Promise.all(maps.map(map => map.add('owner', 1))))).filter(Boolean)).toHaveLength(1)
  })

  test('applies the conditional writes of an excluded member once, when it is back', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c'])
    const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open<number>(group, 'numbers'))))
    await sim.until(maps[2].set('count', 1))
    const heal = sim.partition(['a', 'b'], ['c'])
    await sim.run(5_000)
    const calls = Promise.allSettled([maps[2].update('count', n => n! + 1), maps[2].add('owner', 1)])
    heal()
    expect(await sim.until(calls)).toMatchObject([{ value: 2 }, { value: true }])
    await sim.run(100)
    expect(maps.map(map => [map.get('count'), map.get('owner')])).toEqual([
      [2, 1],
      [2, 1],
      [2, 1],
    ])
  })

  test('counts each update once while members join and crash', async () => {
    const groups = await membersOf(sim, ['a', 'b', 'c', 'd'])
    const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open<number>(group, 'numbers'))))
    let updates = 0
    const count = async (map: ReplicatedMap<number>) => {
      for (let i = 0; i < 40; i++) {
        await map.update('count', (n = 0) => n + 1)
        updates++
      }
    }
    const all = Promise.all(maps.slice(1, 3).map(count))
    for (const name of ['a', 'd']) {
      await sim.run(20)
      sim.crash(name)
      await sim.join('orders', { name: `${name}2`, packetBytes: 512 })
    }
    await sim.until(all)
    await sim.run(1_000)
    expect([updates, maps[1].get('count'), maps[2].get('count')]).toEqual([80, 80, 80])
  })
})
