import { execFileSync } from 'node:child_process'
import { join } from 'tutti'
import { backupLog, restoreLog } from 'tutti/log'
import { expect, onTestFinished, test } from 'vitest'
import { PARTS, SHOP } from '../services/replica/shop.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { buildRelease, hasRelease, ROOT, V0_4 } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-6.tar.gz`
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

async function write(dir: string) {
  const group = await join('formats', optionsOf(dir))
  const [shop, parts] = await Promise.all([group.replicate('shop', SHOP), group.replicate('parts', PARTS)])
  await shop.send(1, { id: 'carried' })
  shop.close()
  for (const length of [60_000, 0, 1]) await parts.send(length).then(() => group.checkpoint())
  await group.leave()
}

if (process.env.RECORD_FORMAT === '6')
  test('record', async () => {
    const dir = temporaryDirectory()
    await write(`${dir}/a`)
    await backupLog(`${dir}/a`, `${dir}/backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'backup'])
  })

test.each(['a', 'restored'])('a log of format 6 opens whole (%s)', async name => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  if (name === 'restored') await restoreLog(`${dir}/backup`, `${dir}/restored`)
  const group = await join('formats', optionsOf(`${dir}/${name}`))
  onTestFinished(() => group.leave())
  const open = (state, machine) => group.replicate(state, { ...machine, initial: () => expect.unreachable() })
  const [shop, parts] = await Promise.all([open('shop', SHOP), open('parts', PARTS)])
  expect([await shop.send(9, { id: 'carried' }), shop.state]).toEqual([{ free: 99 }, { free: 99 }])
  expect(parts.state.map(({ length }) => length)).toEqual([60_000, 0, 1])
})

test.runIf(hasRelease(V0_4))('0.4 refuses it', { tags: 'slow' }, async () => {
  const older = await import(`${buildRelease(V0_4)}/dist/src/index.js`)
  const dir = `${temporaryDirectory()}/a`
  await write(dir)
  await expect(older.join('formats', optionsOf(dir))).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})
