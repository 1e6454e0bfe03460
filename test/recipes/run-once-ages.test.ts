// @module-tag slow

import type { Group } from 'tutti'
import { type RunOnceOptions, runCoordinator, runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { FORMS, type FormName } from '../contract/forms.js'
import { Site } from '../contract/site.js'
import { allowWarnings } from '../warnings/warnings.js'

const YEAR_MS = 365 * 86_400_000
const BRIEF = { keepMs: 30_000 }

/** @param aheadMs  by process */
async function siteOf(form: FormName, aheadMs: Record<string, number> = {}) {
  const site = new Site(FORMS[form], 1)
  for (const [name, ms] of Object.entries(aheadMs)) site.setClock(name, ms)
  await site.open()
  const wins = (name: string, key: string, options?: RunOnceOptions) =>
    site.until(runOnce(site.groups[name], key, options))
  /** Resolves to the number of wins. */
  async function sendInvoices(group: Group, count: number, options?: RunOnceOptions): Promise<number> {
    let sent = 0
    for (let first = 0; first < count; first += 500) {
      const claims = Array.from({ length: 500 }, (_, i) => runOnce(group, `invoice ${first + i}`, options))
      sent += (await site.until(Promise.all(claims))).filter(Boolean).length
    }
    return sent
  }
  let others = 0
  /** Only a new key makes the group look for old ones. */
  async function remembers(name: string, key: string): Promise<boolean> {
    await wins(name, `other ${others++}`)
    return !(await wins(name, key))
  }
  async function restart(hosts: string, downMs = 0): Promise<void> {
    site.kill(hosts)
    await site.run(downMs)
    await site.until(site.boot(hosts))
    await site.untilWhole()
  }
  return { site, wins, sendInvoices, remembers, restart }
}

test.each(['default', 'servers', 'logs', 'serve'] as const)('a later worker repeats no job (%s)', async form => {
  const { site, sendInvoices, restart } = await siteOf(form)
  expect(await sendInvoices(site.groups.a, 10_500)).toBe(10_500)
  expect(await sendInvoices(site.groups.b, 10_500)).toBe(0)
  await restart(form === 'logs' || form === 'serve' ? 'abc' : 'c')
  expect(await sendInvoices(site.groups.c, 10_500)).toBe(0)
})

test.each([YEAR_MS, -YEAR_MS])('keys last for their own age, beside a clock that is %d ms ahead', async aheadMs => {
  const { site, wins, sendInvoices, remembers, restart } = await siteOf('servers', { a: aheadMs })
  await wins('b', 'daily')
  await wins('b', 'brief', BRIEF)
  await sendInvoices(site.groups.a, 10_500, BRIEF)
  await site.run(15_000)
  // The snapshot brings the ages.
  await restart('c')
  for (const name of 'abc')
    expect([await remembers(name, 'brief'), await wins(name, 'invoice 0')]).toEqual([true, false])
  await site.run(16_000)
  expect([await remembers('c', 'brief'), await wins('c', 'invoice 0')]).toEqual([false, true])
  expect([await wins('c', 'daily'), await wins('c', 'invoice 600')]).toEqual([false, false])
})

test.each([
  ['its log', false],
  ['a checkpoint', true],
])('a group that restarts from %s counts the time for which it was down', async (_, hasCheckpoint) => {
  const { site, wins, sendInvoices, remembers, restart } = await siteOf('logs')
  await wins('a', 'daily')
  await sendInvoices(site.groups.a, 10_500, BRIEF)
  if (hasCheckpoint) await site.each(group => group.checkpoint())
  for (const name of 'ab') site.setClock(name, YEAR_MS)
  await restart('abc')
  for (const name of 'abc') expect(await remembers(name, 'invoice 0')).toBe(true)
  await restart('abc', 31_000)
  expect([await remembers('a', 'invoice 0'), await wins('a', 'daily')]).toEqual([false, false])
})

test('at the memory quota, the table takes no key that would enlarge it, until keys are old', async () => {
  allowWarnings('TUTTI_MEMORY')
  const { site, wins, sendInvoices } = await siteOf('servers')
  await sendInvoices(site.groups.a, 10_500, BRIEF)
  site.memory.c.reach(0.8)
  await site.run(1_100)
  await expect(wins('a', 'new')).rejects.toMatchObject({
    code: 'ERR_TUTTI_MEMORY',
    message: expect.stringContaining('`keepMs`'),
  })
  expect(await wins('a', 'invoice 0')).toBe(false)
  expect(await site.until(runOnce(site.groups.a, 'brief', { keepMs: 1_000 }))).toBe(true)
  const coordinator = runCoordinator(site.groups.a)
  expect(await site.until(coordinator.shouldRun('backup', 30_000))).toBe(true)
  await site.run(30_000)
  expect([await wins('a', 'new'), await wins('a', 'invoice 0')]).toEqual([true, true])
})

test.each([-1, Number.NaN, 'soon', null])('keepMs cannot be %s', async keepMs => {
  await expect(runOnce(new Promise(() => {}), 'key', { keepMs })).rejects.toMatchObject({
    code: 'ERR_TUTTI_OPTION',
    message: expect.stringContaining('keepMs must be'),
  })
})
