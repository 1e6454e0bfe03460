// @module-tag slow

import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { lock } from 'tutti/lock'
import { backupLog, inspectLog, openFileLog, restoreLog } from 'tutti/log'
import { runOnce } from 'tutti/run-once'
import { describe, expect, test } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { casesInCi } from '../tier.js'
import {
  ENDINGS,
  ENTRIES,
  type Facts,
  MESSAGES,
  NAMES,
  RUN_ONCE_KEYS,
  recordLogs,
  startMembers,
} from './logged-application.js'
import { temporaryDirectory, until } from './loopback.js'
import { ROOT } from './release.js'

const FIXTURES = `${ROOT}test/compat/logs`
const release = process.env.RECORD_RELEASE
const recorded = release ? [`${release}.tar.gz`] : []

test.each(recorded)('record %s', file => recordLogs(`${FIXTURES}/${file}`))

/** The oldest archives have no `servers`. The members of a group that has them must state them. */
async function sizeIn(dir: string): Promise<{ servers?: number }> {
  const persisted = new PersistentState()
  await (await openFileLog({ dir, group: 'old-logs', visit: all => persisted.takeAll(all) })).close()
  return { servers: persisted.last!.view.servers }
}

async function restoreBackup(file: string): Promise<void> {
  const [old, dir] = [temporaryDirectory(), temporaryDirectory()]
  execFileSync('tar', ['-xzf', `${FIXTURES}/${file}`, '-C', old, '--strip-components=1', 'killed'])
  const facts: Facts = JSON.parse(readFileSync(`${old}/facts.json`, 'utf8'))
  await backupLog(`${old}/b`, `${old}/backup`)
  await restoreLog(`${old}/backup`, `${dir}/a`)
  for (const { group, map, sum, messages } of await startMembers(dir, await sizeIn(`${old}/b`))) {
    expect(messages).toEqual(MESSAGES.map((message, i) => [...message, facts.indexes[i]]))
    expect([new Map(map), sum.state]).toStrictEqual([ENTRIES, 42])
    expect(await lock(group, 'invoices', ({ token }) => token)).toBeGreaterThan(BigInt(facts.token))
  }
}

async function continueLogs(file: string, ending: string): Promise<void> {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${FIXTURES}/${file}`, '-C', dir, '--strip-components=1', ending])
  const facts: Facts = JSON.parse(readFileSync(`${dir}/facts.json`, 'utf8'))
  const messages = MESSAGES.map((message, i) => [...message, facts.indexes[i]])
  const entries = new Map(ENTRIES)
  for (const name of NAMES) expect((await inspectLog(`${dir}/${name}`)).fault, name).toBeFalsy()

  // At the second start the logs have records of both releases, b has lost its disk, and the group adopts seats. So the third needs no c.
  cpSync(`${dir}/a`, `${dir}/copy`, { recursive: true })
  const starts = [
    ['first start', await sizeIn(`${dir}/copy`), NAMES],
    ['second start', { servers: 3 }, NAMES],
    ['third start', { servers: 3, expect: 2 }, ['a', 'b']],
  ] as const
  for (const [start, options, names] of starts) {
    const members = await startMembers(dir, options, [...names])
    const [a, b] = members
    expect(a.isRestored).toBe(true)
    for (const { group, map, cleared, sum, messages: received } of members) {
      const where = `${start}, ${group.self.name}`
      expect(received, where).toEqual(messages)
      expect(new Map(map), where).toStrictEqual(entries)
      expect([...cleared], where).toEqual([['after', true]])
      expect(sum.state, where).toBe(42)
      for (const key of RUN_ONCE_KEYS) expect(await runOnce(group, key), `${where}: ${key}`).toBe(false)
      expect(await runOnce(group, where), where).toBe(true)
      expect(await lock(group, 'invoices', ({ token }) => token), where).toBeGreaterThan(BigInt(facts.token))
    }

    await b.map.set(start, 1)
    entries.set(start, 1)
    await a.group.send(start, { durable: true })
    await until(() => members.every(member => member.messages.length > messages.length))
    const [previous, last] = a.messages.slice(-2)
    expect(last[2]).toBeGreaterThan(previous[2])
    messages.push(last)
    for (const { group } of members) await group.leave()
    if (start === 'first start') rmSync(`${dir}/b`, { recursive: true })
  }
}

/** The members mostly wait, so the groups of all archives run side by side. */
async function forAllArchives(check: (file: string) => Promise<void>): Promise<void> {
  const files = [...new Set([...readdirSync(FIXTURES), ...recorded])]
  const results = await Promise.allSettled(files.map(check))
  for (const [i, result] of results.entries())
    if (result.status === 'rejected') throw new Error(files[i], { cause: result.reason })
}

// One process runs three members for each archive, so the time grows with each release.
describe('the logs of each archive', { timeout: 600_000 }, () => {
  test('can be backed up, and restored to a new group', () => forAllArchives(restoreBackup))

  test.each(casesInCi(ENDINGS, [1]))('open whole, and can be continued (%s)', ending =>
    forAllArchives(file => continueLogs(file, ending)),
  )
})
