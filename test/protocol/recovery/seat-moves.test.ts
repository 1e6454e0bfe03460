import type { JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Application } from '../../setup/logged-world.js'
import { namesIn, SeatedWorld, votersIn } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

let world: SeatedWorld
beforeEach(() => {
  world = new SeatedWorld()
})

/** Takes a lock for good. Its signal aborts when the member loses it. */
async function hold({ group }: Application, name = 'job'): Promise<AbortSignal> {
  let taken: AbortSignal | undefined
  const held = lock(group, name, ({ signal }) => {
    taken = signal
    return new Promise(ended => signal.addEventListener('abort', ended))
  })
  held.catch(() => {})
  await world.runUntil(() => taken !== undefined)
  return taken!
}

async function restart({ group }: Application, options: JoinOptions = {}): Promise<Application> {
  await world.until(group.leave())
  return world.spawn(group.self.name, options)
}

/** Only a group with `quorumMin` admits more than one spare. */
const spares = (names: string) => Promise.all([...names].map(name => world.spawn(name, { quorumMin: 2 })))

const leaveTogether = (members: readonly Application[], ms = 500) =>
  world.until(Promise.all(members.map(({ group }) => group.leave())), ms)

describe('leavers', () => {
  test('hand their seats to spares before they go', { tags: 'slow' }, async () => {
    const old = await world.found()
    await world.write(old[0], 'one')
    const [d] = await spares('def')
    await leaveTogether(old)
    await world.write(d, 'two')
    expect(votersIn(d)).toEqual(['d', 'e', 'f'])
    world.cutPower('d', 'e', 'f')
    expect((await world.restart('e', 'f'))[0].texts).toEqual(['one', 'two'])
  })

  test.each([
    ['hand their seats to it', false, ['a', 'd']],
    ['go if it fails', true, ['a']],
  ])('wait for a spare that is receiving the log, and %s', { tags: 'slow' }, async (_, fails, names) => {
    const [a, ...others] = await world.found()
    await world.write(a, 'one')
    void world.spawn('d').catch(() => {})
    await world.runUntil(() => namesIn(a).includes('d'))
    world.disk('d', 'log').syncDelayMs = 300
    const leaving = Promise.all(others.map(({ group }) => group.leave()))
    await world.run(200)
    expect(votersIn(a)).toEqual(['a', 'b', 'c'])
    if (fails) world.cutPower('d')
    await world.until(leaving, 3_000)
    expect(votersIn(a)).toEqual(names)
  })

  test.each([
    ['together', [['b', 'c']]],
    ['one by one', [['c'], ['b']]],
  ])('give their seats up if the others state a smaller size, %s', async (_, batches) => {
    const [first, ...others] = await world.found()
    const a = await restart(first, { servers: 1 })
    for (const names of batches) await leaveTogether(others.filter(({ group }) => names.includes(group.self.name)))
    await world.write(a, 'one')
    expect(namesIn(a)).toEqual(['a'])
  })

  test.each([1, 2, 3, 4])('hand over despite packet loss, seed %i', { tags: 'slow' }, async seed => {
    world = new SeatedWorld({ seed, loss: 0.1 })
    const [first, ...others] = await world.found(['a', 'b', 'c'], { failureTimeoutMs: 3_000 })
    const a = await restart(first, { servers: 1 })
    await leaveTogether(others, 5_000)
    await world.write(a, 'one')
    expect(namesIn(a)).toEqual(['a'])
  })

  test('do not wait if the spares leave too', { tags: 'slow' }, async () => {
    const members = [...(await world.found()), ...(await spares('def'))]
    await leaveTogether(members, 200)
    expect(members.flatMap(({ errors }) => errors)).toEqual([])
  })

  test('let a set of numbered servers scale out and in, with restarts from the last to the first', {
    tags: 'slow',
  }, async () => {
    const names = ['a', 'b', 'c', 'd', 'e']
    const pods = await world.found(names.slice(0, 3))
    const writes: string[] = []
    const write = async () => {
      writes.push(`${writes.length}`)
      await world.write(pods[0], writes.at(-1)!)
    }
    for (const servers of [5, 3, 1]) {
      world.servers = servers
      pods.push(...(await world.restart(...names.slice(pods.length, servers))))
      for (const i of [...names.slice(0, servers).keys()].reverse()) {
        pods[i] = await restart(pods[i])
        await write()
      }
      await leaveTogether(pods.splice(servers))
      await write()
      await world.run(200)
      expect(votersIn(pods[0])).toEqual(names.slice(0, servers))
    }
    expect(pods[0].texts).toEqual(writes)
  })
})

test('servers that return together over a slow link do not crowd out the running group', { tags: 'slow' }, async () => {
  const [a] = await world.found()
  await leaveTogether(await spares('defghi'))
  world.shape({ bytesPerMs: 50 })
  const startMs = world.nowMs
  await spares('defghi')
  await world.run(100)
  expect(world.nowMs - startMs).toBeLessThan(10_000)
  expect(namesIn(a)).toEqual([...'abcdefghi'])
  expect(a.group.stats().exclusions).toBe(0)
})

describe('failureTimeoutMs', { tags: 'slow' }, () => {
  /** Whether the others exclude a member that is silent for two seconds. */
  async function isExcluded(name: string, witness: Application): Promise<boolean> {
    world.partition([name])
    await world.run(2_000)
    const isOut = !namesIn(witness).includes(name)
    world.heal()
    await world.run(1_000)
    return isOut
  }

  test('rises with the first restart that states more, and falls with the last that states less', async () => {
    allowWarnings('TUTTI_OPTION_IGNORED')
    const [a, b, c] = await world.found(['a', 'b', 'c'], { failureTimeoutMs: 600 })
    const raised = await restart(c, { failureTimeoutMs: 5_000 })
    await restart(b, { failureTimeoutMs: 600 })
    expect(await isExcluded('b', a)).toBe(false)
    await restart(raised, { failureTimeoutMs: 600 })
    expect(await isExcluded('b', a)).toBe(true)
  })

  test('changes with the restart of a single server', async () => {
    const [first] = await world.found(['a'])
    const a = await restart(first, { failureTimeoutMs: 5_000 })
    await world.until(world.join('orders', { name: 'client', voter: false, packetBytes: 512 }))
    expect(await isExcluded('client', a)).toBe(false)
  })
})

describe('a joiner', () => {
  test('has no probation of its own, so a fast rolling restart leaves a leader', { tags: 'slow' }, async () => {
    const old = await world.found()
    await world.runUntil(() => old[0].group.hasQuorum)
    const members: Application[] = []
    for (const member of old) members.push(await restart(member))
    await world.run(400)
    for (const { group } of members) expect([group.hasQuorum, group.leader?.name]).toEqual([true, 'a'])
  })

  test('serves the rest of the probation of a group that has just restarted', async () => {
    await world.found()
    world.cutPower('a', 'b', 'c')
    const [a] = await world.restart('a', 'b')
    const c = await world.spawn('c')
    await world.runUntil(() => c.group.hasQuorum)
    await world.run(10)
    expect(a.group.hasQuorum).toBe(true)
  })
})

describe('a lock', () => {
  test('ends with the first view that has fewer voters than quorumMin', async () => {
    const [a, , c] = await world.found(['a', 'b', 'c'], { quorumMin: 3 })
    const signal = await hold(a)
    await world.until(c.group.leave())
    await world.run(100)
    expect([a.group.hasQuorum, signal.aborted]).toEqual([false, true])
  })

  test('does not outlast a stall of its holder during a view change that lowers the timeout', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_OPTION_IGNORED')
    const [, , c] = await world.found(['a', 'b', 'c'], { failureTimeoutMs: 600 })
    const patient = await world.spawn('d', { failureTimeoutMs: 10_000 })
    const signal = await hold(c)
    // c promises, and cannot know whether the others decide.
    world.stall('sync', 'a', 'b')
    patient.group.leave().catch(() => {})
    await world.run(200)
    world.partition(['c'])
    world.pause('c', 4_000)
    await world.run(4_001)
    expect(signal.aborted).toBe(true)
  })

  test('outlasts a rolling restart in which each server stops as soon as the last one has joined', {
    tags: 'slow',
  }, async () => {
    const [a, b, c] = await world.found()
    const signal = await hold(a)
    await restart(b)
    await restart(c)
    await world.run(1_500)
    expect(signal.aborted).toBe(false)
  })

  test.each([1, 2, 3, 4])('outlasts every way of scaling, seed %i', { tags: 'slow' }, async seed => {
    world = new SeatedWorld({ seed, loss: seed % 2 === 0 ? 0.02 : 0 })
    const options = { failureTimeoutMs: 60_000 }
    const start = (names: string, servers: number) =>
      Promise.all([...names].map(name => world.spawn(name, { ...options, servers })))
    const keeps = async (member: Application, move: () => Promise<unknown>) => {
      const signal = await hold(member, `${world.nowMs}`)
      await move()
      await world.write(member, `${world.nowMs}`)
      await world.run(2_000)
      expect(signal.aborted, String(move)).toBe(false)
    }
    const old = await world.found(['a', 'b', 'c'], options)
    await keeps(old[0], async () => old.push(...(await start('de', 5))))
    const [f, first, h] = await Promise.all([...'fgh'].map(name => world.spawn(name, { ...options, quorumMin: 2 })))
    await keeps(f, () => leaveTogether(old, 5_000))
    const g = await restart(first, { ...options, servers: 1 })
    await keeps(g, () => leaveTogether([f, h], 5_000))
    await keeps(g, async () => {
      for (const member of await start('fh', 3)) await restart(member, { servers: 3 })
    })
  })

  test('of a server that is cut off ends within the probation of a restart, which also binds later joiners', {
    tags: 'slow',
  }, async () => {
    const [a] = await world.found()
    await spares('de')
    const signal = await hold(a)
    world.partition(['a'])
    world.cutPower('b', 'c', 'd', 'e')
    const others = await world.restart('b', 'c')
    // They take the seat of a, and then that of c.
    others.push(...(await spares('de')))
    await world.until(others[1].group.leave())
    for (let ms = 0; ms < 1_000; ms += 10) {
      expect(others.filter(({ group }) => group.hasQuorum)).toEqual([])
      await world.run(10)
    }
    expect(signal.aborted).toBe(true)
  })
})

test('a seat moves from a host with two to a spare on a host with none', async () => {
  const launch = (host: string, n: number) =>
    world.launch(host, 'orders', { name: `${host}${n}`, servers: 3, packetBytes: 512, log: { dir: `log-${n}` } })
  const [group] = await world.until(Promise.all([launch('a', 1), launch('a', 2), launch('b', 1)]))
  await world.until(launch('c', 1))
  await world.run(500)
  const hosts = group.view.members.filter(({ voter }) => voter).map(({ name }) => name[0])
  expect(hosts.sort()).toEqual(['a', 'b', 'c'])
})

test('tokens rise after a restart from a log that lacks the last messages', async () => {
  const [{ group }] = await world.found(['a'])
  let last = 0n
  group.on('message', ({ token }) => {
    last = token!
  })
  world.stall('sync', 'a')
  for (let i = 0; i < 20; i++) await world.until(group.send('lost', { durable: false }))
  await world.runUntil(() => last > 0n)
  world.cutPower('a')
  const [again] = await world.restart('a')
  expect(await world.until(lock(again.group, 'job', ({ token }) => token))).toBeGreaterThan(last)
})
