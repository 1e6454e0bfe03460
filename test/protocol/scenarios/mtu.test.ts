import { type Group, type JoinOptions, openGroup } from 'tutti'
import { expect, test } from 'vitest'
import { SEAL_BYTES } from '../../../src/wire/sealed.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { resizable } from '../../setup/resizable.js'
import { World } from '../../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const LONG = 'x'.repeat(5_000)

/** Members whose interfaces drop longer packets than they send. */
class Hosts extends World {
  readonly #resize = new Map<string, (packetBytes: number) => void>()
  readonly #undo = new Map<string, () => void>()

  override spawn(name: string, options: JoinOptions = {}, open = openGroup): Promise<Group> {
    return super.spawn(name, options, (group, options, ports) => {
      this.#resize.set(name, resizable(ports.network))
      return open(group, options, ports)
    })
  }

  async addAll(names: string): Promise<void> {
    for (const name of names) await this.add(name)
  }

  resize(name: string, packetBytes: number): void {
    this.#undo.get(name)?.()
    this.#undo.set(name, this.impair({ bytesMax: packetBytes }, { to: name }))
    this.#resize.get(name)!(packetBytes)
  }

  packetBytesOf(name: string): number {
    return this.lastView(name).agreed!.packetBytes
  }
}

test.each([
  ['the coordinator', 'a', {}],
  ['another voter', 'c', {}],
  ['a follower', 'd', { votersMax: 3 }],
  ['a member with a secret', 'b', { secret: 'the secret of this test' }],
])(
  'the view follows the MTU of %s, and nobody is excluded',
  { tags: 'slow' },
  async (_, name, options: JoinOptions) => {
    const hosts = new Hosts({}, options)
    await hosts.addAll('abcd')
    const log = hosts.logs[name]
    const { id } = hosts.groups.a.view
    for (const packetBytes of [1252, 1400]) {
      hosts.resize(name, packetBytes)
      await hosts.run(500)
      expect(hosts.packetBytesOf('a')).toBe(packetBytes - (options.secret ? SEAL_BYTES : 0))
      await hosts.until(hosts.groups[name === 'a' ? 'b' : 'a'].send(LONG))
    }
    await hosts.run(1_000)
    expect(hosts.groups.a.view.id).toBe(id + 2)
    expect(log.filter(line => line.endsWith(LONG))).toHaveLength(2)
    expect(log).not.toContain('excluded')
  },
)

test('a member that is alone admits a joiner after its MTU has fallen', async () => {
  const hosts = new Hosts()
  await hosts.add('a')
  hosts.resize('a', 1252)
  await hosts.add('b')
  await hosts.untilOne('a', 'b')
  expect(hosts.packetBytesOf('b')).toBe(1252)
})

test('a joiner enters once it knows the MTU that has kept it out', async () => {
  const hosts = new Hosts()
  await hosts.add('a')
  hosts.impair({ bytesMax: 1252 }, { to: 'b' })
  await hosts.add('b')
  expect(hosts.groups.b).toBeUndefined()
  hosts.resize('b', 1252)
  await hosts.untilOne('a', 'b')
  expect(hosts.packetBytesOf('a')).toBe(1252)
})

test.each([
  ['ab', 'a', 'b'],
  ['ab', 'b', 'a'],
  ['abc', 'a', 'b'],
  ['abc', 'c', 'b'],
])(
  '%s recover if %s can no longer receive packets that %s has sent',
  { tags: 'slow' },
  async (names, small, sender) => {
    const hosts = new Hosts()
    await hosts.addAll(names)
    const log = hosts.logs[small]
    hosts.groups[sender].offer(LONG)
    hosts.resize(small, 1252)
    await hosts.run(5_000)
    await hosts.untilOne(...names)
    await hosts.until(hosts.groups[sender].send(`${LONG}!`))
    await hosts.run(100)
    expect(log).toContain(`${sender}: ${LONG}!`)
  },
)

test('a member rejoins if a direct stream from before its MTU fell no longer reaches it', async () => {
  const hosts = new Hosts()
  await hosts.addAll('abc')
  const { a } = hosts.groups
  const log = hosts.logs.b
  await hosts.until(a.tell('b', 'first'))
  hosts.resize('b', 1252)
  await hosts.run(5_000)
  expect(log).not.toContain('excluded')
  a.tell('b', LONG).catch(() => {})
  await hosts.runUntil(() => log.includes('excluded'), 5_000)
  await hosts.run(1_000)
  await hosts.untilOne('a', 'b', 'c')
  await hosts.until(a.tell('b', `${LONG}!`))
  await hosts.run(100)
  expect(log).toContain(`a to me: ${LONG}!`)
})

test('Byzantine members send smaller packets after the MTU of one has fallen', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const [a, , , d] = await world.startAll()
  world.impair({ bytesMax: 1252 }, { to: 'd' })
  await world.until(a.group.send(LONG))
  await world.run(500)
  expect(d.texts).toEqual([])
  d.resize(1252)
  await world.runUntil(() => d.texts.length > 0, 2_000)
  expect(d.texts).toEqual([LONG])
})
