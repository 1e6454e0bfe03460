import type { JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { beforeEach, describe, expect, test } from 'vitest'
import { SeatedWorld } from './seated-world.js'
import type { Application } from './world.js'

let world: SeatedWorld
beforeEach(() => {
  world = new SeatedWorld()
})

/** Takes a lock for good. Its signal aborts when the member loses it. */
async function hold({ group }: Application): Promise<AbortSignal> {
  let taken: AbortSignal | undefined
  const held = lock(group, 'job', ({ signal }) => {
    taken = signal
    return new Promise(ended => signal.addEventListener('abort', ended))
  })
  held.catch(() => {})
  await world.runUntil(() => taken !== undefined)
  return taken!
}

async function restart({ group }: Application, options: JoinOptions = {}): Promise<Application> {
  await world.until(group.leave())
  return world.start(group.self.name, options)
}

describe('a lock', () => {
  test('outlasts a rolling restart in which each server stops as soon as the last one has joined', async () => {
    const [a, b, c] = await world.found()
    const signal = await hold(a)
    await restart(b)
    await restart(c)
    await world.run(1_500)
    expect(signal.aborted).toBe(false)
  })

  test('of a server that is cut off ends within the probation of a restart, which also binds later joiners', async () => {
    const [a] = await world.found()
    await world.start('d')
    await world.start('e')
    const signal = await hold(a)
    world.partition(['a'])
    world.cutPower('b', 'c', 'd', 'e')
    const others = await world.restart('b', 'c')
    // They take the seat of a, and then that of c.
    others.push(...(await world.restart('d', 'e')))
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
  for (let i = 0; i < 20; i++) await world.until(group.send('lost'))
  await world.runUntil(() => last > 0n)
  world.cutPower('a')
  const [again] = await world.restart('a')
  expect(await world.until(lock(again.group, 'job', ({ token }) => token))).toBeGreaterThan(last)
})
