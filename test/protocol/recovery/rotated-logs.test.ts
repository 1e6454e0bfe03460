import { ReplicatedMap } from 'tutti/map'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { TuttiError } from '../../../src/base/errors.js'
import { LogWriter } from '../../../src/log/log-writer.js'
import type { SimDisk } from '../../../src/sim/sim-disk.js'
import { FORMS, type FormName } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED', 'TUTTI_WAITING')

/** Without the option `state`, no checkpoint from memory can replace this message. */
const ONLY_IN_THE_LOG = 'order'

const bytesOf = (disk: SimDisk, file: string) => disk.files.get(file)!.read(0, Infinity)
const segmentsOf = (disk: SimDisk) => logFilesOf(disk).filter(file => file.endsWith('.seg'))

/** What the usual jobs do to a file. */
const JOBS: Record<string, (disk: SimDisk, file: string) => void> = {
  rm: (disk, file) => replaceFile(disk, file, undefined),
  gzip(disk, file) {
    replaceFile(disk, `${file}.gz`, bytesOf(disk, file))
    replaceFile(disk, file, undefined)
  },
  'logrotate with create'(disk, file) {
    replaceFile(disk, `${file}.1`, bytesOf(disk, file))
    replaceFile(disk, file, new Uint8Array())
  },
  'logrotate with copytruncate'(disk, file) {
    replaceFile(disk, `${file}-20270105`, bytesOf(disk, file))
    disk.files.get(file)!.truncate(0)
  },
}

async function stocked(form: FormName, options = {}, count = 3) {
  const site = new Site(FORMS[form], 1)
  await site.open(options)
  const maps = await site.each(group => ReplicatedMap.open(group, 'stock'))
  for (let i = 0; i < count; i++) await site.until(maps[0].set(`${i}`.padEnd(200), i))
  await site.run(1_500)
  const diskOf = (host: string) => site.disk(site.serverOn(host), 'log')
  const rotate = (hosts: string, job: string) => {
    for (const host of hosts) for (const file of segmentsOf(diskOf(host))) JOBS[job](diskOf(host), file)
  }
  return { site, map: maps[0], diskOf, rotate }
}

const sizeAt = async (site: Site, host: string) =>
  (await site.until(ReplicatedMap.open(site.groups[host], 'stock'))).size

describe.each(Object.keys(JOBS))('after %s', job => {
  test.each([true, false])('a running server notices, and gets a new log (writes follow: %s)', async writes => {
    const { site, map, diskOf, rotate } = await stocked('logs')
    await site.until(site.confirm('a', ONLY_IN_THE_LOG))
    rotate('c', job)
    if (writes) await site.until(map.set('later', 1))
    await site.run(2_100)
    expect(await warningsOf('TUTTI_LOG_DAMAGED')).toEqual([expect.stringMatching(/Another program has .*\.seg\./)])
    await site.run(7_000)
    await site.untilWhole()
    expect([...diskOf('c').files.keys()].filter(file => /^\d+\.seg./.test(file))).toEqual([])
    site.kill('abc')
    await site.until(site.boot('bc'))
    await site.until(site.boot('a'))
    expect(await sizeAt(site, 'c')).toBe(writes ? 4 : 3)
  })

  test.each(['logs', 'serve', 'byzantine'] as const)('all members write their logs again (%s)', async form => {
    allowWarnings('TUTTI_LOG_ROTATED')
    const { site, map, rotate } = await stocked(form)
    const hosts = FORMS[form].apps
    rotate(hosts, job)
    await site.run(2_100)
    await site.until(map.set('later', 1))
    site.kill(hosts)
    await site.until(site.boot(hosts))
    expect(await sizeAt(site, 'c')).toBe(4)
  })

  test.each(['logs', 'serve', 'byzantine'] as const)('writes that follow at once are not lost (%s)', async form => {
    allowWarnings('TUTTI_LOG_ROTATED')
    const { site, map, diskOf, rotate } = await stocked(form)
    const hosts = FORMS[form].apps
    rotate(hosts, job)
    for (const key of ['first', 'second', 'third']) await site.until(map.set(key, 1))
    site.kill(hosts)
    // A minority may have no new log yet, and would not start beside the copies.
    for (const disk of [...hosts].map(diskOf))
      for (const file of disk.files.keys()) if (/\.seg./.test(file)) replaceFile(disk, file, undefined)
    await site.until(site.boot(hosts))
    expect(await sizeAt(site, 'c')).toBe(6)
  })

  test('a member that cannot get a new log stops', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { site, rotate } = await stocked('default', { log: { dir: 'log' }, expect: 1, quorumMin: 1 })
    await site.until(site.confirm('a', ONLY_IN_THE_LOG))
    const errors: string[] = []
    site.groups.c.on('error', ({ code, message }) => errors.push(`${code}: ${message}`))
    rotate('c', job)
    await site.run(7_000)
    expect(errors).toEqual([expect.stringMatching(/^ERR_TUTTI_LOG_CORRUPT: .*keep log rotation/)])
    expect(site.groups.a.view.members).toHaveLength(2)
  })
})

test.each([
  ['default', { log: { dir: 'log' }, expect: 1, quorumMin: 1 }],
  ['byzantine', {}],
] as const)('a member whose log reports a further fault while it stops leaves once (%s)', async (form, options) => {
  const start = vi.spyOn(LogWriter.prototype, 'start')
  onTestFinished(() => start.mockRestore())
  const { site } = await stocked(form, options)
  const events: string[] = []
  for (const group of site.all) for (const event of ['error', 'left']) group.on(event, () => events.push(event))
  const [handler] = start.mock.lastCall!
  for (let i = 0; i < 2; i++) handler.failed(new TuttiError('ERR_TUTTI_LOG', 'the disk is gone'))
  await site.run(2_000)
  expect(events).toEqual(['error', 'left'])
})

test('a dedicated server notices the loss of an earlier segment', async () => {
  const { site, diskOf } = await stocked('serve', {}, 40)
  const segments = segmentsOf(diskOf('c'))
  expect(segments.length).toBeGreaterThan(2)
  JOBS.rm(diskOf('c'), segments[1])
  await site.run(segments.length * 1_000)
  expect(await warningsOf('TUTTI_LOG_DAMAGED')).toEqual([expect.stringContaining(`deleted simulated/${segments[1]}`)])
})

test('a cut in the middle of a segment is noticed, although the next write restores the size', async () => {
  const { site, map, diskOf } = await stocked('logs')
  const file = diskOf('c').files.get(segmentsOf(diskOf('c')).at(-1)!)!
  file.truncate(600)
  await site.until(map.set('later', 1))
  await site.run(2_100)
  expect(await warningsOf('TUTTI_LOG_DAMAGED')).toEqual([expect.stringContaining('truncated or replaced')])
})

describe('at the start', () => {
  test.each(Object.keys(JOBS).slice(1))('servers refuse after %s, until their files are restored', async job => {
    const { site, diskOf, rotate } = await stocked('logs')
    site.kill('abc')
    rotate('abc', job)
    const starts = [...'abc'].map(host => site.boot(host).catch(({ code, message }) => `${code}: ${message}`))
    const refusal = expect.stringMatching(/^ERR_TUTTI_LOG_CORRUPT: .*0001\.seg is missing or empty, .* rotated copy/)
    expect(await site.until(Promise.all(starts))).toEqual([refusal, refusal, refusal])
    for (const disk of [...'abc'].map(diskOf))
      for (const copy of [...disk.files.keys()].filter(file => /\.seg./.test(file)))
        replaceFile(disk, copy.replace(/(?<=\.seg).*/, ''), bytesOf(disk, copy))
    await site.until(site.boot('abc'))
    expect(await sizeAt(site, 'c')).toBe(3)
    expect(await warningsOf('TUTTI_LOG_ROTATED')).toEqual(Array(3).fill(expect.stringContaining('0001.seg')))
  })

  test('a log without its last segment does not pass for an older one', async () => {
    const { site, diskOf } = await stocked('logs', {}, 40)
    site.kill('c')
    JOBS.gzip(diskOf('c'), segmentsOf(diskOf('c')).at(-1)!)
    await site.until(site.boot('c'))
    expect(await warningsOf('TUTTI_LOG_DAMAGED')).toEqual([expect.stringContaining('rotated copy')])
    expect(await sizeAt(site, 'c')).toBe(40)
  })
})
