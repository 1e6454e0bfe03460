import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, statSync } from 'node:fs'
import { type Group, join } from 'tutti'
import { backupLog, restoreLog } from 'tutti/log'
import { MQEmitterTutti } from 'tutti/mqemitter'
import { describe, expect, onTestFinished, test } from 'vitest'
import { decodeFileHeader, FILE_HEADER_BYTES } from '../../src/log/segment.js'
import { loadRelease } from '../../src/sim/release.js'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { buildRelease, hasRelease, importRelease, ROOT, V0_6 } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-8.tar.gz`
const DEVICES = Array.from({ length: 20 }, (_, i) => ({ clientId: `device ${i}` }))
const PAYLOAD = 'x'.repeat(10_000)
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

async function storeAt(group: Group, name: string, Emitter = MQEmitterTutti) {
  const { persistence } = new Emitter(group, { name })
  await persistence.setup({ id: group.self.name, clients: {} })
  return persistence
}

/** Queues a message for all devices, and takes a checkpoint. The state `carried` is closed before a second one. */
async function fill(group: Group, name: string, Emitter = MQEmitterTutti) {
  const store = await storeAt(group, name, Emitter)
  const id = { cmd: 'publish', brokerId: 'a', brokerCounter: 1 }
  await store.outgoingEnqueueCombi(DEVICES, { ...id, topic: 'config', payload: Buffer.from(PAYLOAD), qos: 1 })
  await store.stored
  await group.checkpoint()
  if (name !== 'carried') return
  await store.cleanSubscriptions({ id: 'other' })
  await store.destroy()
  await (await storeAt(group, 'other', Emitter)).cleanSubscriptions({ id: 'other' })
  await group.checkpoint()
}

async function expectQueues(store) {
  const queues = await Promise.all(DEVICES.map(({ clientId }) => store.outgoingStream({ id: clientId }).toArray()))
  expect(queues.map(queue => queue.map(({ payload }) => `${payload}`))).toEqual(DEVICES.map(() => [PAYLOAD]))
}

async function write(dir: string) {
  const group = await join('formats', optionsOf(dir))
  for (const name of ['open', 'carried']) await fill(group, name)
  await group.leave()
}

if (process.env.RECORD_FORMAT === '8')
  test('record', async () => {
    const dir = temporaryDirectory()
    await write(`${dir}/a`)
    await backupLog(`${dir}/a`, `${dir}/backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'backup'])
  })

test.each(['a', 'restored'])('a log of format 8 opens whole (%s)', async name => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  if (name === 'restored') await restoreLog(`${dir}/backup`, `${dir}/restored`)
  const group = await join('formats', optionsOf(`${dir}/${name}`))
  onTestFinished(() => group.leave())
  for (const state of ['open', 'carried']) await expectQueues(await storeAt(group, state))
})

test('a checkpoint has a queued message once', { tags: 'slow' }, async () => {
  const dir = temporaryDirectory()
  await write(dir)
  const last = readdirSync(dir)
    .sort()
    .findLast(file => file.endsWith('.state'))
  expect(Math.floor(statSync(`${dir}/${last}`).size / PAYLOAD.length)).toBe(2)
})

describe.runIf(hasRelease(V0_6))('0.6', { tags: 'slow' }, () => {
  const LOGGED = { log: { dir: 'log' } }

  async function mixedWorld() {
    allowWarnings('TUTTI_NO_SIZE')
    const world = new World()
    const { openGroup } = await loadRelease(buildRelease(V0_6))
    return {
      world,
      Older: (await importRelease('tutti/mqemitter', V0_6)).MQEmitterTutti,
      current: (name: string) => world.until(world.spawn(name, LOGGED)),
      older: (name: string, options: object = LOGGED) => world.until(world.spawn(name, options, openGroup)),
    }
  }

  test('refuses the log, even if no record follows the checkpoint', async () => {
    const older = await import(`${buildRelease(V0_6)}/dist/src/index.js`)
    const [dir, crashed] = [temporaryDirectory(), temporaryDirectory()]
    const group = await join('formats', optionsOf(dir))
    await fill(group, 'open')
    for (const file of readdirSync(dir)) if (/\.(log|state)$/.test(file)) cpSync(`${dir}/${file}`, `${crashed}/${file}`)
    await group.leave()
    await expect(older.join('formats', optionsOf(crashed))).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
  })

  test.each(['open', 'carried'])('cannot join with a log of its own (%s)', async name => {
    const { world, current, older } = await mixedWorld()
    await world.until(fill(await current('a'), name))
    world.crash('a')
    await current('a')
    await expect(older('b')).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
  })

  test('gets a snapshot that it can read', async () => {
    const { world, current, older, Older } = await mixedWorld()
    await world.until(fill(await current('a'), 'open'))
    await expectQueues(await world.until(storeAt(await older('b', { voter: false }), 'open', Older)))
  })

  test('opens a log whose checkpoints were written beside a member of 0.6', async () => {
    const { world, current, older, Older } = await mixedWorld()
    const a = await current('a')
    await older('b', { voter: false })
    await world.until(fill(a, 'open'))
    for (const name of 'ab') world.crash(name)
    // The simulator reads every log with the current code, which would accept format 8.
    const headers = [...world.disk('a', 'log').files.values()].flatMap(
      file => decodeFileHeader(file.read(0, FILE_HEADER_BYTES)) ?? [],
    )
    expect(new Set(headers.map(({ version }) => version))).toEqual(new Set([1]))
    await expectQueues(await world.until(storeAt(await older('a'), 'open', Older)))
  })

  test('writes checkpoints that open whole', async () => {
    const { world, current, older, Older } = await mixedWorld()
    await world.until(fill(await older('a'), 'open', Older))
    world.crash('a')
    await expectQueues(await world.until(storeAt(await current('a'), 'open')))
  })
})
