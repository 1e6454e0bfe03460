// @module-tag slow

import { execFileSync } from 'node:child_process'
import { join } from 'tutti'
import { restoreLog } from 'tutti/log'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test } from 'vitest'
import { BOOK, SHOP } from '../services/replica/shop.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

/** A log and its backup, with results, shared references, an initial state and an `updateMany`. */
const FIXTURE = `${ROOT}test/compat/format-5.tar.gz`
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

test.each(['a', 'restored'])('a log of format 5 opens whole (%s)', async name => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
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
