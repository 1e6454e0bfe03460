import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { damageFile, logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { GUARD } from '../../../src/log/segment.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { ServedWorld } from '../../setup/served-world.js'

const CHECKPOINT_BYTES = 131_072
const VALUE = 'x'.repeat(16_000)
const log = { dir: 'log', checkpointBytes: CHECKPOINT_BYTES }

/** Servers that share a map. The tests are about the volume of c. */
class Servers {
  readonly #logged = []
  #map

  constructor(
    readonly world,
    readonly names,
    readonly options,
  ) {}

  get disk() {
    return this.world.disk('c', 'log')
  }

  get warnings() {
    return this.#logged.map(({ code }) => code)
  }

  textOf(code) {
    return this.#logged.find(warning => warning.code === code).text
  }

  get hasDamagedLog() {
    return [...this.disk.files.keys()].some(path => path.startsWith('damaged-'))
  }

  get checkpoints() {
    return logFilesOf(this.disk).filter(name => name.endsWith('.state'))
  }

  async start(name) {
    const warn = ({ code }, text) => name === 'c' && code && this.#logged.push({ code, text })
    const { group } = await this.world.spawn(name, { ...this.options, logger: { info() {}, warn } })
    group.on('excluded', () => {})
    const map = this.options.witness ? undefined : await this.world.until(ReplicatedMap.open(group, 'stock'))
    if (name === 'a') this.#map = map
  }

  async startAll() {
    await this.world.until(Promise.all([...this.names].map(name => this.start(name))))
    this.#map ??= await this.world.openMap(await this.world.client('x'))
    return this
  }

  stopAll() {
    for (const name of this.options.witness ? `${this.names}x` : this.names) this.world.crash(name)
    this.#map = undefined
  }

  /** Sets that many keys. */
  async write(count) {
    for (let i = 0; i < count; i++) await this.world.until(this.#map.set(`${i}`, VALUE))
    await this.world.run(300)
  }

  /** Adds keys until a checkpoint does not fit. */
  async outgrowVolume() {
    this.leaveRoom(1.5 * CHECKPOINT_BYTES)
    for (let i = 0; this.warnings.length === 0; i++) {
      await this.world.until(this.#map.set(`more ${i}`, VALUE))
      await this.world.run(100)
    }
  }

  clear() {
    return this.world.until(this.#map.clear())
  }

  leaveRoom(bytes) {
    this.disk.bytesMax = [...this.disk.files.values()].reduce((sum, { length }) => sum + length, bytes)
  }

  /** Stops c, and damages its log. */
  damage() {
    this.world.crash('c')
    damageFile(
      this.disk,
      logFilesOf(this.disk)
        .filter(name => name.endsWith('.seg'))
        .at(-3),
      'corrupted',
      0.5,
    )
  }

  async heal() {
    this.damage()
    await this.world.until(this.start('c'))
    await this.write(1)
  }
}

const SERVER = { log, servers: 3, state: undefined, packetBytes: undefined }
const FORMS = {
  logs: () => new Servers(new ServedWorld(), 'abc', SERVER),
  'tutti serve': () => new Servers(new ServedWorld(), 'abc', { ...SERVER, witness: true, confirm: 'majority' }),
  Byzantine: () =>
    new Servers(new ByzantineWorld(), 'abcd', { log: { dir: 'log' }, checkpointBytes: CHECKPOINT_BYTES }),
}
const HEALED = ['TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED']
const slow = { tags: 'slow' }

describe.each(Object.keys(FORMS))('%s', form => {
  const quickWithLogs = form === 'logs' ? {} : slow

  async function running(writes) {
    const servers = await FORMS[form]().startAll()
    await servers.write(writes)
    return servers
  }

  test('a damaged log stays until the disk needs its room (R26, B52)', quickWithLogs, async () => {
    const servers = await running(3)
    await servers.heal()
    expect([servers.hasDamagedLog, servers.warnings]).toEqual([true, HEALED])
    servers.leaveRoom(1_000)
    await servers.write(1)
    expect([servers.hasDamagedLog, servers.warnings]).toEqual([false, [...HEALED, 'TUTTI_DAMAGED_LOG_DELETED']])
  })

  test('it also makes room for a server that restarts on a full disk', slow, async () => {
    const servers = await running(12)
    await servers.heal()
    servers.world.crash('c')
    replaceFile(servers.disk, 'reserve', undefined)
    servers.leaveRoom(0)
    await servers.world.until(servers.start('c'))
    expect([servers.hasDamagedLog, servers.warnings]).toEqual([false, [...HEALED, 'TUTTI_DAMAGED_LOG_DELETED']])
  })

  test.each([6, 20])('it stays if the new log of %i writes does not fit beside it (R26, B52)', slow, async writes => {
    const servers = await running(writes)
    servers.damage()
    servers.leaveRoom(1_000)
    const starting = servers.start('c')
    await servers.world.runUntil(() => servers.warnings.includes('TUTTI_DAMAGED_LOG_KEPT'), 10_000)
    expect(servers.textOf('TUTTI_DAMAGED_LOG_KEPT')).toMatch(
      /damaged-\w+\. The new log does not fit next to it.*Enlarge the volume/,
    )
    await servers.world.run(8_000)
    servers.disk.bytesMax = Infinity
    await servers.world.until(starting)
    await servers.write(1)
    expect(servers.hasDamagedLog).toBe(true)
    expect(servers.warnings.filter(code => code.includes('DAMAGED_LOG'))).toEqual(['TUTTI_DAMAGED_LOG_KEPT'])
  })

  test.each([3, 20])('its %i writes stay if the group has begun again without them (R26, B52)', slow, async writes => {
    const servers = await running(writes)
    await servers.heal()
    servers.stopAll()
    for (const disk of [...servers.names].map(name => servers.world.disk(name, 'log')))
      for (const file of [GUARD, ...logFilesOf(disk)]) replaceFile(disk, file, undefined)
    await servers.startAll()
    await servers.write(1)
    servers.leaveRoom(1_000)
    await servers.write(1)
    expect([servers.hasDamagedLog, servers.warnings[2]]).toEqual([true, 'TUTTI_DAMAGED_LOG_KEPT'])
  })

  // The size of a Byzantine checkpoint does not follow the map. See byzantine/bad-disks.test.ts.
  if (form === 'Byzantine') return

  test('a failed checkpoint is written once there is room, although the log does not grow', quickWithLogs, async () => {
    const servers = await running(0)
    await servers.outgrowVolume()
    await servers.world.run(16_000)
    expect(servers.checkpoints).toEqual([])
    servers.disk.bytesMax = Infinity
    await servers.world.run(9_000)
    expect([servers.checkpoints.length, servers.warnings]).toEqual([1, ['TUTTI_CHECKPOINT_FAILED']])
  })

  test('a second checkpoint follows it at once, and frees what has piled up', slow, async () => {
    const servers = await running(0)
    await servers.outgrowVolume()
    await servers.clear()
    await servers.world.run(9_000)
    await servers.write(2)
    const bytes = logFilesOf(servers.disk).reduce((sum, name) => sum + servers.disk.files.get(name).length, 0)
    expect(bytes).toBeLessThan(CHECKPOINT_BYTES / 2)
    const { checkpoints } = servers
    await servers.write(2)
    expect([servers.checkpoints, servers.warnings]).toEqual([checkpoints, ['TUTTI_CHECKPOINT_FAILED']])
  })
})
