import { inspect } from 'node:util'
import { pino } from 'pino'
import { type Endpoint, type Group, type JoinOptions, type NetworkHandler, openGroup } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { runWorkload } from '../../../campaigns/workload.js'
import { runCampaign } from '../../../campaigns/workloads/messages/campaign.js'
import { recoveryWorkload } from '../../../campaigns/workloads/recovery/run.js'
import { stateWorkload } from '../../../campaigns/workloads/state/run.js'
import { portableCipher } from '../../../src/protocol/seal/cipher.js'
import { GroupSecret } from '../../../src/protocol/seal/keyring.js'
import { epochIdOf, isSealed, PROBE, SEAL_BYTES, sealedTagOf, writeSealedHeader } from '../../../src/wire/sealed.js'
import { World } from '../../setup/world.js'
import { EVERY_CASE } from '../../tier.js'
import { control } from '../hostile/forge.js'

const [OLD, NEW] = ['the old secret of a test', 'the new secret of a test']
const NAMES = ['annabel', 'bernard', 'cordelia']

/** Simulated members whose datagrams are captured, and can be sent to them again under any source address. */
class TappedWorld extends World {
  readonly captured: [bytes: Uint8Array, from: Endpoint][] = []
  readonly logLines: string[] = []
  readonly endpoints = new Map<string, Endpoint>()
  readonly #handlers = new Map<string, NetworkHandler>()

  override async spawn(name: string, options: JoinOptions = { secret: OLD }): Promise<Group> {
    const logger = pino({ level: 'warn' }, { write: line => this.logLines.push(`${name}: ${line}`) })
    const open: typeof openGroup = (group, options, ports) => {
      const { network } = ports
      this.endpoints.set(name, network.endpoint)
      const [start, multicast, unicast] = [
        network.start.bind(network),
        network.multicast.bind(network),
        network.unicast.bind(network),
      ]
      network.start = handler => {
        this.#handlers.set(name, handler)
        start(handler)
      }
      network.multicast = (bytes, at, length, size) => {
        this.captured.push([bytes.slice(at, at + length), network.endpoint])
        multicast(bytes, at, length, size)
      }
      network.unicast = (to, bytes, at, length, size) => {
        this.captured.push([bytes.slice(at, at + length), network.endpoint])
        unicast(to, bytes, at, length, size)
      }
      return openGroup(group, options, ports)
    }
    const group = await this.until(this.launch(name, 'test', { ...options, name, logger }, open))
    return group.on('message', () => {}).on('view', () => {})
  }

  assemble(options: JoinOptions = { secret: OLD }): Promise<Group[]> {
    return Promise.all(NAMES.map(name => this.spawn(name, { ...options, expect: 3 })))
  }

  replay(datagrams = [...this.captured]): void {
    for (const handler of this.#handlers.values())
      for (const [bytes, from] of datagrams) handler.datagram(bytes, from, true)
  }

  /** Rejects if the group pauses. */
  async talk(groups: readonly Group[]): Promise<void> {
    await this.until(Promise.all(groups.map(group => group.send(`confidential ${this.nowMs}`, { safe: true }))), 50)
    await this.run(20)
  }
}

const viewsOf = (groups: readonly Group[]) => groups.map(({ view }) => view.id)

test.each([OLD, undefined])(
  'a capture shows names and payloads only without a secret: %s',
  { tags: 'slow' },
  async secret => {
    const world = new TappedWorld()
    const groups = await world.assemble({ secret })
    await world.talk(groups)
    await world.until(groups[0].send('long'.repeat(1_000), { safe: true }))
    const capture = Buffer.concat(world.captured.map(([bytes]) => bytes))
    for (const text of [...NAMES, 'confidential', 'longlong']) expect(capture.includes(text)).toBe(!secret)
    expect([groups[0].stats().sealed, groups[0].survey().sealed ?? false]).toEqual([!!secret, !!secret])
    expect(inspect([groups, world.trace], { depth: 9, showHidden: true })).not.toContain(OLD)
  },
)

test('replays and forgeries change no view and cause no pause, even at a later member', { tags: 'slow' }, async () => {
  const world = new TappedWorld()
  const groups = await world.assemble()
  await world.talk(groups)
  await world.until(groups.shift()!.leave())
  await world.run(1_000)
  groups.push(await world.spawn('latecomer'))
  await world.run(100)
  const views = viewsOf(groups)
  world.intrude()
  world.replay()
  for (let i = 0; i < 20; i++) await world.talk(groups)
  expect([viewsOf(groups), world.check()]).toEqual([views, []])
  expect(Object.keys(groups[2].stats().dropped)).toEqual(expect.arrayContaining(['replayed', 'forged']))
})

test('plain beacons and the recording of a dead group do not delay a join', async () => {
  const world = new TappedWorld()
  await world.assemble()
  await world.run(600)
  for (const name of NAMES) world.crash(name)
  const recording = [...world.captured]
  recording.push([control('test', { hail: { canDecide: true } })[0], recording[0][1]])
  const startMs = world.nowMs
  for (const ms of [10, 250]) world.at(startMs + ms, () => world.replay(recording))
  await world.spawn('founder')
  expect(world.nowMs - startMs).toBeLessThan(310)
})

test('a rotation drops no packet, and neither it nor a rejoin repeats a nonce', { tags: 'slow' }, async () => {
  const world = new TappedWorld()
  const groups = await world.assemble()
  await world.run(500)
  const state = () => [viewsOf(groups), groups.map(group => group.stats().droppedPackets)]
  const before = state()
  for (const secrets of [[OLD, NEW], [NEW, OLD], [NEW]]) {
    for (const group of groups) {
      group.rekey(secrets)
      await world.talk(groups)
    }
  }
  expect([state(), world.logLines]).toEqual([before, []])
  world.pause(NAMES[2], 3_000)
  await world.run(5_000)
  await world.talk(groups)
  expect(groups[2].stats().exclusions).toBe(1)
  const nonces = world.captured.map(([bytes]) => `${bytes.subarray(8, 12)} ${bytes.subarray(16, 32)}`)
  expect(new Set(nonces).size).toBe(nonces.length)
  expect((await world.spawn('former', { secret: OLD })).view.members).toHaveLength(1)
})

test.each([
  [OLD, NEW, /stranger: .*TUTTI_SECRET_MISMATCH.*different secret.*If it belongs to another one, keep the secrets/],
  [OLD, undefined, /stranger: .*this process has none.*an address that has been reused/],
  [undefined, OLD, /stranger: .*without a secret.*an address that has been reused/],
])('a group with %s and a joiner with %s stay apart, with a warning', async (secret, own, warning) => {
  const world = new TappedWorld()
  await world.spawn('member', { secret })
  const [stranger] = await Promise.all([world.spawn('stranger', { secret: own }), world.run(2_000)])
  expect(stranger.view.members).toHaveLength(1)
  expect(world.logLines.join('')).toMatch(warning)
  expect(world.logLines.join('')).not.toContain('secret of a test')
})

test('a member that skips a step of a rotation is told to compare the secrets, not to re-form', {
  tags: 'slow',
}, async () => {
  const world = new TappedWorld()
  const [hasty, ...others] = await world.assemble()
  await world.run(500)
  hasty.rekey([NEW, OLD])
  await world.run(8_000)
  const waits = world.logLines.filter(line => line.includes(' waits: '))
  expect(waits).not.toEqual([])
  expect(waits.filter(line => !line.includes('Compare the secrets first'))).toEqual([])
  for (const group of others) group.rekey([OLD, NEW])
  await world.runUntil(() => [hasty, ...others].every(({ view }) => view.members.length === 3 && view.id > 2))
})

test('an open member answers sealed packets with one notice, and a notice with none', async () => {
  const world = new TappedWorld()
  await world.spawn('closed')
  const recording = world.captured.splice(0)
  world.crash('closed')
  await world.spawn('open', {})
  const notices = () => world.captured.filter(([bytes]) => isSealed(bytes, 0))
  world.replay(recording)
  await world.run(300)
  world.replay(notices())
  expect(notices().map(([bytes]) => bytes.length)).toEqual([32])
})

test.each([undefined, { dir: 'log' }])(
  'a running group is closed, and keeps its state: log %o',
  { tags: 'slow' },
  async log => {
    const world = new TappedWorld()
    const groups = await world.assemble({ log })
    const mapOf = (group: Group) => world.until(ReplicatedMap.open(group, 'prices'))
    const [map] = await Promise.all(groups.map(mapOf))
    await world.until(map.set('tea', 3))
    expect(() => groups[0].rekey(OLD)).toThrow(/restart it/)
    for (const plaintext of ['send', 'accept', undefined] as const) {
      for (const [i, name] of NAMES.entries()) {
        await world.until(groups[i].leave())
        groups[i] = await world.spawn(name, { secret: OLD, plaintext, log })
        expect((await mapOf(groups[i])).get('tea')).toBe(3)
        expect([groups[i].view.members.length, groups[i].stats().sealed]).toEqual([3, plaintext === undefined])
      }
    }
    expect(world.logLines).toEqual([])
  },
)

test('a Byzantine group continues after one member has sealed high counters in the sessions of all', {
  tags: 'slow',
}, async () => {
  const world = new TappedWorld()
  const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
  const groups = await Promise.all(
    Object.keys(members).map(key => world.spawn(key, { secret: OLD, expect: 4, byzantine: { key, members } })),
  )
  const secret = new GroupSecret('test', Buffer.from(OLD))
  const faulty = world.endpoints.get('d')!
  const lastOfEach = new Map(world.captured.map(([bytes, from]) => [`${from.address} ${from.port}`, bytes]))
  const probes = [...lastOfEach.values()].map((bytes): [Uint8Array, Endpoint] => {
    const probe = bytes.slice(0, SEAL_BYTES + 1)
    writeSealedHeader(probe, 0, PROBE, sealedTagOf('test'), 2 ** 23 - 1, secret.id, probe.length)
    portableCipher.seal(secret.keyOf(epochIdOf(probe, 0)), new Uint8Array(1), 0, 1, probe, 0)
    return [probe, faulty]
  })
  world.replay(probes)
  const others = groups.slice(0, 3)
  await world.until(Promise.all(others.map(group => group.send('afterwards'))), 3_000)
  expect(probes).toHaveLength(4)
})

test('a Byzantine group is closed by rekey', { tags: 'slow' }, async () => {
  const world = new TappedWorld()
  const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
  const groups = await Promise.all(
    Object.keys(members).map(key =>
      world.spawn(key, { secret: OLD, plaintext: 'send', expect: 4, byzantine: { key, members } }),
    ),
  )
  for (const plaintext of ['accept', undefined] as const) {
    for (const group of groups) {
      group.rekey(OLD, { plaintext })
      await world.until(group.send(`${plaintext}`.repeat(2_000)), 200)
    }
  }
  await world.run(500)
  expect([groups[0].stats().sealed, world.check(), world.logLines]).toEqual([true, [], []])
})

test('a member behind the smallest MTU of IPv6 joins a group whose view needs several packets', async () => {
  const world = new TappedWorld()
  const names = [...'abcdef'].map(letter => letter.repeat(200))
  const groups = await Promise.all(names.map(name => world.spawn(name, { secret: OLD, expect: names.length })))
  const joining = world.spawn('tunnel', { secret: OLD, packetBytes: 1_232 })
  world.impair({ bytesMax: 1_232 }, { to: 'tunnel' })
  const joiner = await joining
  await world.talk([...groups, joiner])
  expect([joiner.view.members.length, joiner.stats().exclusions]).toEqual([7, 0])
})

test('the seal must fit into a packet', async () => {
  await expect(new TappedWorld().spawn('a', { secret: OLD, packetBytes: 559 })).rejects.toThrow(/from 560/)
})

test.each([35, 297])('a short run has time to recover from its last fault: seed %i', { tags: 'slow' }, async seed => {
  const { failed } = await runCampaign(seed, 1, { sealed: true, members: 3, seconds: 10, messages: 30 })
  expect(failed).toEqual([])
})

test('seeds with faults and rotation keep every guarantee, and are reproducible', { tags: 'slow' }, async () => {
  const options = { sealed: true, members: 3, seconds: 10, messages: 30 }
  const { failed, hashes } = await runCampaign(1, EVERY_CASE ? 10 : 3, options)
  expect(failed).toEqual([])
  expect((await runCampaign(1, 1, options)).hashes).toEqual([hashes[0]])
})

test.each(Object.entries({ state: stateWorkload, recovery: recoveryWorkload }))(
  'the %s workload keeps its guarantees with a secret',
  { tags: 'slow' },
  async (_, workloadOf) => {
    const { failed, hashes } = await runWorkload(workloadOf({ sealed: true }), 1, EVERY_CASE ? 2 : 1)
    expect(failed).toEqual([])
    expect((await runWorkload(workloadOf(), 1, 1)).hashes).not.toEqual([hashes[0]])
  },
)
