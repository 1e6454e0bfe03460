import { execFileSync } from 'node:child_process'
import { join } from 'tutti'
import { restoreLog } from 'tutti/log'
import { expect, onTestFinished, test } from 'vitest'
import { PARTS, SHOP } from '../services/replica/shop.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

/** A log and its backup, whose checkpoints frame the parts of one state, and carry another one that was closed. */
const FIXTURE = `${ROOT}test/compat/format-6.tar.gz`
const optionsOf = (dir: string) => ({ ...loopback(), name: 'a', servers: 1, log: { dir } })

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
