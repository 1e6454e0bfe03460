import { describe, expect, test } from 'vitest'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

test.each([{ expect: 2 }, { servers: 3 }, { servers: 3, log: { dir: 'log' } }, { voter: false }])(
  'members that a firewall keeps apart point to `tutti probe`: %j',
  async options => {
    const world = new World({ seed: 1 }, options)
    world.partition(['a'])
    for (const name of 'ab') void world.spawn(name)
    await world.run(6_000)
    expect(world.waits.a.remedy).toContain('`tutti probe`')
  },
)

const withPeers = (options = {}) => new World({ seed: 1, peers: true }, options)

test.each([{ expect: 4 }, { servers: 5 }, { servers: 5, log: { dir: 'log' } }])(
  'with `peers`, they list the hosts that have answered and the others: %j',
  async options => {
    const world = withPeers(options)
    world.partition(['a', 'b'])
    for (const name of 'abcd') void world.spawn(name)
    await world.run(6_000)
    expect(world.waits.a.remedy).toMatch(
      /UDP ports 7475 to 7490 .* 10\.0\.0\.2:7475 has answered, but 10\.0\.0\.3:7475 and 10\.0\.0\.4:7475 have not/,
    )
    expect(world.waits.a.remedy).not.toContain('tutti probe')
  },
)

test('a client with `peers` is not told to open ports of its own', async () => {
  const world = withPeers()
  world.partition(['a'])
  void world.spawn('a')
  void world.spawn('b', { voter: false })
  await world.run(6_000)
  expect(world.waits.b.remedy).toContain('this host can send to the UDP ports 7475 to 7490 of every server')
})

test('a member whose `peers` lists no other host says so', async () => {
  const world = withPeers({ voter: false })
  void world.spawn('a')
  await world.run(6_000)
  expect(world.waits.a.remedy).toMatch(/add their hosts to `peers`, which lists no other$/)
})

describe('a member that is alone with `peers`', () => {
  const warningsOf = (world: World) => world.warnings.filter(line => line.includes('TUTTI_PEERS'))

  test('warns once if the listed hosts stay silent', async () => {
    allowWarnings('TUTTI_PEERS')
    const world = withPeers()
    world.partition(['a'])
    for (const name of 'abc') await world.add(name)
    await world.run(20_000)
    expect(warningsOf(world)).toEqual([])
    await world.run(130_000)
    expect(warningsOf(world)).toEqual([expect.stringMatching(/^a .*7475 to 7490 .*10\.0\.0\.3:7475 have not answered/)])
  })

  test('does not warn if it is the only one, or the others come and go', async () => {
    const world = withPeers()
    await world.add('a')
    for (const name of ['starting', 'dying', 'misconfigured']) {
      world.dns.list(name)
      await world.run(25_000)
      world.dns.unlist(name)
    }
    await world.run(60_000)
    expect(warningsOf(world)).toEqual([])
  })

  test('does not warn after it has met another host', async () => {
    const world = withPeers()
    for (const name of 'ab') await world.add(name)
    await world.leave('b')
    world.dns.list('b')
    await world.run(100_000)
    expect(warningsOf(world)).toEqual([])
  })
})
