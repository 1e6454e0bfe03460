// @module-tag slow

import { execFileSync } from 'node:child_process'
import { join } from 'tutti'
import { backupLog, restoreLog } from 'tutti/log'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test } from 'vitest'
import { BOOK, SHOP } from '../services/replica/shop.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { buildRelease, hasRelease, ROOT, V0_3 } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-5.tar.gz`
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

function extract(): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  return dir
}

if (process.env.RECORD_FORMAT === '5')
  test('record', async () => {
    const dir = temporaryDirectory()
    const group = await join('formats', optionsOf(`${dir}/a`))
    const [shop, book] = await Promise.all([group.replicate('shop', SHOP), group.replicate('book', BOOK)])
    await Promise.all([shop.send(1, { id: 'saved' }), book.send('first')])
    await group.checkpoint()
    await Promise.all([shop.send(2, { id: 'logged' }), book.send(7), group.replicate('unchanged', SHOP)])
    await (await ReplicatedMap.open(group, 'accounts')).updateMany(['ann', 'bob'], () => [-5, 5])
    await group.leave()
    await backupLog(`${dir}/a`, `${dir}/backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'backup'])
  })

test.each(['a', 'restored'])('a log of format 5 opens whole (%s)', async name => {
  const dir = extract()
  if (name === 'restored') await restoreLog(`${dir}/backup`, `${dir}/restored`)
  const group = await join('formats', optionsOf(`${dir}/${name}`))
  onTestFinished(() => group.leave())
  const open = (state, machine) => group.replicate(state, { ...machine, initial: () => expect.unreachable() })
  const [shop, book, unchanged] = await Promise.all([open('shop', SHOP), open('book', BOOK), open('unchanged', SHOP)])
  expect(await Promise.all(['saved', 'logged'].map(id => shop.send(9, { id })))).toEqual([{ free: 99 }, { free: 97 }])
  expect([shop.state, book.state.byId.get('first'), unchanged.state]).toEqual([
    { free: 97 },
    { left: 3 },
    { free: 100 },
  ])
  expect(Object.fromEntries(await ReplicatedMap.open(group, 'accounts'))).toEqual({ ann: -5, bob: 5 })
})

test.runIf(hasRelease(V0_3))('0.3 refuses it', async () => {
  const older = await import(`${buildRelease(V0_3)}/dist/src/index.js`)
  await expect(older.join('formats', optionsOf(`${extract()}/a`))).rejects.toMatchObject({
    code: 'ERR_TUTTI_UNSUPPORTED',
  })
})

test.runIf(hasRelease(V0_3))('0.3 refuses the log of a server that has pledged', async () => {
  const [dir, network] = [temporaryDirectory(), loopback()]
  const options = name => ({ ...network, name, servers: 2, log: { dir: `${dir}/${name}` } })
  const [a, b] = await Promise.all([...'ab'].map(name => join('formats', options(name))))
  await a.send('stored', { durable: true })
  await Promise.all([a.leave(), b.leave()])
  const older = await import(`${buildRelease(V0_3)}/dist/src/index.js`)
  await expect(older.join('formats', options('b'))).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})
