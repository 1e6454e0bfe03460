import { execFileSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { type Group, join } from 'tutti'
import { backupLog, restoreLog } from 'tutti/log'
import { expect, onTestFinished, test } from 'vitest'
import { loopback, temporaryDirectory } from './loopback.js'
import { DEVICES, expectQueues, PAYLOAD, storeAt } from './queued-messages.js'
import { ROOT } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-8.tar.gz`
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

/** Queues a message for all devices, and takes a checkpoint. The state `carried` is closed before a second one. */
async function fill(group: Group, name: string) {
  const store = await storeAt(group, name)
  const id = { cmd: 'publish', brokerId: 'a', brokerCounter: 1 }
  await store.outgoingEnqueueCombi(DEVICES, { ...id, topic: 'config', payload: Buffer.from(PAYLOAD), qos: 1 })
  await store.stored
  await group.checkpoint()
  if (name !== 'carried') return
  await store.cleanSubscriptions({ id: 'other' })
  await store.destroy()
  await (await storeAt(group, 'other')).cleanSubscriptions({ id: 'other' })
  await group.checkpoint()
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
