import { execFileSync } from 'node:child_process'
import * as core from 'tutti'
import { inspectLog, salvageLog } from 'tutti/log'
import * as maps from 'tutti/map'
import { describe, expect, onTestFinished, test } from 'vitest'
import { runHere } from '../cli/run-here.js'
import { PARTS, SHOP } from '../services/replica/shop.js'
import { ENTRIES, NAMES } from './logged-application.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE, ROOT } from './release.js'

test.each([
  [1, 'logs/eedddce', 'left/a'],
  [2, 'format-2', 'a'],
  [3, 'logs/format-3', 'killed/a'],
  [4, 'format-4', 'a'],
  [5, 'format-5', 'a'],
  [6, 'format-6', 'a'],
  [7, 'format-7', 'a'],
  [8, 'format-8', 'a'],
  [9, 'format-9', 'a'],
])('tutti log prints format %i for the fixture %s, and 9 for a salvaged copy', async (format, fixture, member) => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${ROOT}test/compat/${fixture}.tar.gz`, '-C', dir, member])
  expect((await runHere('log', `${dir}/${member}`)).stdout).toContain(`\nformat of the log: ${format}\n`)
  expect(JSON.parse((await runHere('log', `${dir}/${member}`, '--json')).stdout)).toMatchObject({ format })
  await salvageLog(`${dir}/${member}`, `${dir}/saved`)
  expect(await inspectLog(`${dir}/saved`)).toMatchObject({ format: 9 })
})

type Build = typeof core & typeof maps

const entriesOf = (name: string) => async (group: core.Group, build: Build) => [
  ...(await build.ReplicatedMap.open(group, name)),
]

/** The logs that logged-application.ts has written. */
const APPLICATION = {
  group: 'old-logs',
  paths: NAMES.map(name => `killed/${name}`),
  read: async (group: core.Group, build: Build) => new Map(await entriesOf('values')(group, build)),
  content: ENTRIES,
}
const ONE_SERVER = { group: 'formats', paths: ['a'], options: { servers: 1 } }

describe.each([
  { format: 1, fixture: 'logs/eedddce', ...APPLICATION, options: { expect: 3 } },
  { format: 3, fixture: 'logs/format-3', ...APPLICATION, options: { servers: 3 } },
  {
    format: 5,
    fixture: 'format-5',
    ...ONE_SERVER,
    read: async (group: core.Group, build: Build) => [
      (await group.replicate('shop', SHOP)).state,
      Object.fromEntries(await entriesOf('accounts')(group, build)),
    ],
    content: [{ free: 97 }, { ann: -5, bob: 5 }],
  },
  {
    format: 6,
    fixture: 'format-6',
    ...ONE_SERVER,
    read: async (group: core.Group) => [
      (await group.replicate('shop', SHOP)).state,
      (await group.replicate('parts', PARTS)).state.map(({ length }) => length),
    ],
    content: [{ free: 99 }, [60_000, 0, 1]],
  },
])('a log of format $format', ({ format, fixture, group: groupName, paths, options, read, content }) => {
  /** Opens the logs with each build in turn. Each one must find the fixture's content, and the earlier ones' writes. */
  async function openWith(...builds: Build[]): Promise<void> {
    const dir = temporaryDirectory()
    execFileSync('tar', ['-xzf', `${ROOT}test/compat/${fixture}.tar.gz`, '-C', dir, ...paths])
    const formats = () => Promise.all(paths.map(async path => (await inspectLog(`${dir}/${path}`)).format))
    expect(await formats()).toEqual(paths.map(() => format))
    for (const [i, build] of builds.entries()) {
      const common = { ...loopback(), ...options }
      const groups = await Promise.all(
        paths.map(path => build.join(groupName, { ...common, name: path.at(-1), log: { dir: `${dir}/${path}` } })),
      )
      const leave = () => Promise.all(groups.map(group => group.leave()))
      onTestFinished(leave)
      // These members have no `state`, so they cannot read the messages that the fixture's checkpoint has replaced.
      const errors = []
      for (const group of groups) group.on('message', () => {}).on('error', ({ code }) => errors.push(code))
      for (const group of groups) expect(await read(group, build)).toEqual(content)
      expect(await (await build.ReplicatedMap.open(groups[0], 'starts')).increment('count')).toBe(i + 1)
      await leave()
      expect(errors.filter(code => code !== 'ERR_TUTTI_REPLAY_INCOMPLETE')).toEqual([])
      expect(await formats()).toEqual(paths.map(() => 9))
    }
  }

  const current = { ...core, ...maps }

  test('is raised to format 9, and stays whole', { tags: 'slow' }, () => openWith(current, current))

  test.runIf(hasRelease())(`can then go back to ${PREVIOUS_RELEASE}`, { tags: 'slow' }, async () =>
    openWith(current, { ...(await importRelease('tutti')), ...(await importRelease('tutti/map')) }, current),
  )
})
