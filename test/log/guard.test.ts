// A guard without a segment is damage, so no crash may leave one.
import { describe, expect, test } from 'vitest'
import { logFilesOf, replaceFile } from '../../campaigns/damage.js'
import { fileName, GUARD } from '../../src/log/segment.js'
import { setAside } from '../../src/log/set-aside.js'
import { toolWriter } from '../../src/log/tool-writer.js'
import { FORMS } from '../contract/forms.js'
import { Site } from '../contract/site.js'
import { allowWarnings } from '../warnings/warnings.js'
import { type SimHost, simHost } from './hosts.js'
import { entry } from './log-suite.js'

const SEGMENT = fileName('segment', 1)

async function fill(host: SimHost): Promise<void> {
  const writer = toolWriter(await host.until(host.open()))
  await host.until(writer.write([entry('apples')]))
  await host.until(writer.finish())
}

async function leaveOnlyGuard(host: SimHost): Promise<void> {
  await fill(host)
  replaceFile(host.disk, SEGMENT, undefined)
}

test('a guard without a segment is refused, and the remedy for a log that never had data works', async () => {
  const host = simHost()
  await leaveOnlyGuard(host)
  await expect(host.until(host.open())).rejects.toMatchObject({
    code: 'ERR_TUTTI_LOG_CORRUPT',
    message: expect.stringMatching(`copy all files.*delete ${GUARD}.*0\\.11`),
  })
  replaceFile(host.disk, GUARD, undefined)
  expect((await host.until(host.open())).last).toBe(0)
})

test('a server with only the guard gets its log from the others', async () => {
  allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED', 'TUTTI_WAITING')
  const site = new Site(FORMS.logs, 1)
  await site.open()
  site.kill('c')
  const disk = site.disk('c', 'log')
  for (const name of logFilesOf(disk)) replaceFile(disk, name, undefined)
  await site.until(site.boot('c'))
  expect(logFilesOf(disk)).toContain(SEGMENT)
})

interface Change {
  prepare(host: SimHost): Promise<void>
  act(host: SimHost): Promise<unknown>
}

const CHANGES: Record<string, Change> = {
  'creating a log': { prepare: async () => {}, act: host => host.open() },
  'replacing a segment with a torn header': {
    async prepare(host) {
      await fill(host)
      replaceFile(host.disk, SEGMENT, new Uint8Array(3))
    },
    act: host => host.open(),
  },
  'setting a log aside': { prepare: fill, act: host => setAside(host.disk.mount(), 'aside') },
  'replacing a damaged log': {
    prepare: fill,
    act: async host => (await host.open({ toleratesDamage: true })).renew!(),
  },
}

describe.each(['crash', 'cut'] as const)('the log opens after a %s at any step of', end => {
  test.each(Object.entries(CHANGES))('%s', async (_, { prepare, act }) => {
    let steps = 0
    for (let isDone = false; !isDone; steps++) {
      const host = simHost(steps + 1)
      await prepare(host)
      const before = host.disk.changes
      const failures: unknown[] = []
      act(host).then(
        () => (isDone = true),
        error => failures.push(error),
      )
      while (!isDone && failures.length === 0 && host.disk.changes - before < steps) await host.sim.run(0.02)
      expect(failures).toEqual([])
      host.disk[end]()
      await host.until(host.open())
      expect([...host.disk.files.keys()]).toEqual(expect.arrayContaining([GUARD, SEGMENT]))
    }
    expect(steps).toBeGreaterThan(3)
  })
})
