import { generateKeyPairSync } from 'node:crypto'
import { type Endpoint, type Group, type JoinOptions, join, openObserver } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { PeerSearch, type SearchGoal } from '../../src/node/addresses/peer-search.js'
import { HEADER_BYTES } from '../../src/wire/header.js'
import { runTutti } from '../cli/pipe-process.js'
import { freeRange } from '../ports.js'

describe('members on one host with one list of peers', { tags: 'slow' }, () => {
  const groups: Group[] = []
  afterEach(() => Promise.allSettled(groups.splice(0).map(group => group.leave())))

  async function start(port: number, options: JoinOptions = { failureTimeoutMs: 10_000 }): Promise<Group> {
    const group = await join('shop', { interface: '127.0.0.1', port, peers: '127.0.0.1', ...options })
    groups.push(group)
    return group
  }

  test('are found by joiners, observers and `tutti state` after the one on the listed port has left', async () => {
    const port = freeRange()
    const [a, b, c] = [await start(port), await start(port), await start(port)]
    expect(c.view.members.map(({ endpoint }) => endpoint.port - port)).toEqual([0, 1, 2])
    await (await ReplicatedMap.open(b, 'prices')).set('tea', 3)
    const state = async (own: number) => {
      const flags = ['--interface', '127.0.0.1', '--port', `${own}`, '--peers', `127.0.0.1:${port}`]
      return (await runTutti(['state', 'shop', 'prices', ...flags])).stdout
    }
    expect(await state(port)).toBe("'tea' => 3\n")
    await a.leave()
    expect(await state(freeRange())).toBe("'tea' => 3\n")

    const observer = await openObserver('shop', { interface: '127.0.0.1', port, peers: '127.0.0.1' })
    onTestFinished(() => observer.close())
    const names = new Set<string>()
    observer.on('report', ({ name }) => names.add(name)).survey()
    await expect.poll(() => names).toEqual(new Set([b.self.name, c.self.name]))

    expect((await start(port)).view.lineage).toBe(b.view.lineage)
  })

  test('name the clients that the `peers` of an observer lack', async () => {
    const port = freeRange()
    const peers = `127.0.0.1:${port}`
    await start(port)
    const client = await start(freeRange(), { voter: false, peers })
    const observer = await openObserver('shop', { interface: '127.0.0.1', port: freeRange(), peers })
    onTestFinished(() => observer.close())
    const names = new Set<string>()
    observer.on('report', ({ name }) => names.add(name)).survey()
    await expect.poll(() => names).toContain(client.self.name)
  })

  test('stay apart from a group of the same name on the next port', async () => {
    const port = freeRange()
    const [staging, production] = [await start(port + 1), await start(port)]
    expect(production.view.lineage).not.toBe(staging.view.lineage)
    expect(staging.stats().droppedPackets).toBe(0)
  })

  test('form a Byzantine group', async () => {
    const port = freeRange()
    const keys = ['a', 'b', 'c', 'd'].map(name => ({ name, ...generateKeyPairSync('ec', { namedCurve: 'P-256' }) }))
    const members = Object.fromEntries(keys.map(({ name, publicKey }) => [name, publicKey]))
    const all = await Promise.all(
      keys.map(({ name, privateKey: key }) => start(port, { name, expect: 4, byzantine: { key, members } })),
    )
    const texts = all.map(group => new Promise(resolve => group.on('message', message => resolve(message.text()))))
    await all[3].send('hello')
    expect(await Promise.all(texts)).toEqual(Array(4).fill('hello'))
  })
})

describe('the search of another host', () => {
  const own = { address: '10.0.0.1', port: 7475 }
  const peer = { address: '10.0.0.2', port: 7475 }
  const packet = new Uint8Array(HEADER_BYTES)

  function open(goal: SearchGoal, members: Endpoint[] = []) {
    const search = new PeerSearch(own, own.port, goal)
    search.update([peer], members)
    search.isAlone = members.length <= 1
    const portsAt = (nowMs: number): number[] => {
      const ports: number[] = []
      search.search(packet, nowMs, ({ port }) => ports.push(port))
      return ports
    }
    return { search, portsAt }
  }

  test('pauses when the listed port answers', () => {
    const { search, portsAt } = open('any')
    expect(portsAt(0)).toEqual([])
    expect(portsAt(100)).toEqual(Array.from({ length: 15 }, (_, i) => 7476 + i))
    search.receive(packet, peer, () => 100)
    expect(portsAt(200)).toEqual([])
    expect(portsAt(4_000)).toHaveLength(15)
  })

  test('finds a server behind a client that has the listed port, and stays in touch with it', () => {
    const { search, portsAt } = open('any')
    portsAt(0)
    search.receive(packet, peer, () => 50)
    expect([900, 1_000, 1_100].map(nowMs => portsAt(nowMs).length)).toEqual([0, 15, 0])
    search.search(packet, 2_000, (to, envelope) => to.port === 7477 && search.receive(envelope, to, () => 2_000))
    expect(portsAt(2_100)).toEqual([7477])
  })

  test('tells which hosts have answered lately, on any port', () => {
    const { search } = open('any')
    const silent = { address: '10.0.0.3', port: 7475 }
    search.update([own, peer, silent], [])
    search.search(packet, 0, () => {})
    search.receive(packet, { ...peer, port: 7476 }, () => 1_000)
    expect(search.contacts(2_000)).toEqual([
      { endpoint: peer, hasAnswered: true },
      { endpoint: silent, hasAnswered: false },
    ])
    expect(search.contacts(5_000).map(({ hasAnswered }) => hasAnswered)).toEqual([false, false])
  })

  test('spares a host with a member of the view', () => {
    expect(open('any', [own, { ...peer, port: 7477 }]).portsAt(0)).toEqual([])
    expect(open('any', [own, { ...own, port: 7477 }]).portsAt(0)).toHaveLength(15)
  })

  test('is rare, and many hosts take turns', () => {
    const { search } = open('any')
    search.update(
      Array.from({ length: 8 }, (_, i) => ({ ...peer, address: `10.0.1.${i}` })),
      [],
    )
    const hosts: string[] = []
    for (let nowMs = 0; nowMs < 9_000; nowMs += 100) search.search(packet, nowMs, ({ address }) => hosts.push(address))
    expect(new Set(hosts).size).toBe(8)
    expect(hosts.length).toBeLessThan(200)
  })

  test('by an observer is repeated every ten seconds', () => {
    const { search, portsAt } = open('survey')
    expect(portsAt(0)).toHaveLength(15)
    search.receive(packet, { ...peer, port: 7480 }, () => 1)
    expect(portsAt(1_000)).toEqual([7480])
    expect(portsAt(10_000)).toHaveLength(15)
  })
})
