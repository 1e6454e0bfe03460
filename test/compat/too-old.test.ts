// @module-tag slow

import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type JoinOptions, openGroup } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { RELEASE } from '../../src/wire/release.js'
import { World } from '../setup/world.js'
import { casesInCi } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease, importRelease, PREVIOUS_RELEASE, ROOT } from './release.js'

allowWarnings(...FAULT_WARNINGS, 'ERR_TUTTI_VERSION')

const LOG = { log: { dir: 'log' } }
const FORMS: Record<string, JoinOptions> = {
  default: {},
  servers: { servers: 3 },
  logs: LOG,
  seats: { servers: 3, ...LOG },
}
const TOO_OLD = { code: 'ERR_TUTTI_VERSION', message: expect.stringMatching(/too old.*0\.11/) }

const copies: string[] = []
afterAll(() => {
  for (const copy of copies) rmSync(copy, { recursive: true })
})

/** `openGroup` of the build in `dir`, with one edit. */
async function edited(dir: string, file: string, find: RegExp, replacement: string): Promise<typeof openGroup> {
  // Below node_modules, the test runner loads it untransformed.
  const cache = join(ROOT, 'node_modules/.cache')
  mkdirSync(cache, { recursive: true })
  const copy = mkdtempSync(join(cache, 'tutti-edited-'))
  copies.push(copy)
  cpSync(join(dir, 'build/src'), copy, { recursive: true, filter: path => !path.endsWith('.map') })
  const code = readFileSync(join(copy, file), 'utf8')
  expect(code).toMatch(find)
  writeFileSync(join(copy, file), code.replace(find, replacement))
  return (await import(/* @vite-ignore */ pathToFileURL(join(copy, 'index.js')).href)).openGroup
}

describe.runIf(hasRelease(PREVIOUS_RELEASE))('a release with the same features, but a number two higher', () => {
  let later: typeof openGroup
  beforeAll(async () => {
    later = await edited(ROOT, 'wire/release.js', /RELEASE = \d+/, `RELEASE = ${RELEASE + 2}`)
  })

  test.each(['older', 'newer'])('refuses or is refused, if the %s one is the joiner', async joiner => {
    const world = new World({ seed: 1 })
    await world.add('a', {}, joiner === 'older' ? later : openGroup)
    const joining = world.spawn('b', {}, joiner === 'older' ? openGroup : later)
    const message = expect.stringContaining(`to 0.${RELEASE + 1}`)
    await expect(world.until(joining)).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION', message })
    expect(world.views.a).toHaveLength(1)
  })

  test('declines the invitation of the previous release, which does not refuse it', async () => {
    const world = new World({ seed: 1 })
    await world.add('a', {}, (await importRelease<typeof import('tutti')>('tutti', PREVIOUS_RELEASE)).openGroup)
    await expect(world.until(world.spawn('b', {}, later))).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
    await world.run(3_000)
    expect(world.views.a).toHaveLength(1)
  })
})

let previous: typeof openGroup
/** The previous release without its last feature. */
let outdated: typeof openGroup

describe.runIf(hasRelease(PREVIOUS_RELEASE)).each(Object.entries(FORMS))('%s', (_, form) => {
  beforeAll(async () => {
    previous ??= (await importRelease<typeof import('tutti')>('tutti', PREVIOUS_RELEASE)).openGroup
    outdated ??= await edited(buildRelease(PREVIOUS_RELEASE), 'wire/features.js', /\+\s*SHORT_REPORTS/, '')
  })

  async function groupOf(seed: number, releases: Record<string, typeof openGroup>): Promise<World> {
    const world = new World({ seed }, form)
    for (const [name, open] of Object.entries(releases)) await world.add(name, {}, open)
    await world.untilOne(...Object.keys(releases))
    return world
  }

  /** The members form one group, and each gets a message of the last one. */
  async function expectWorking(world: World, ...names: string[]): Promise<void> {
    await world.run(40_000)
    await world.untilOne(...names)
    await world.until(world.groups[names.at(-1)!].send('hello', { safe: true }))
    await world.run(500)
    expect(names.map(name => world.logs[name].at(-1))).toEqual(names.map(() => `${names.at(-1)}: hello`))
  }

  test('a joiner that is too old is refused, and the group says so', async () => {
    const world = await groupOf(1, { a: openGroup, b: openGroup, c: openGroup })
    const { id } = world.groups.a.view
    await expect(world.until(world.spawn('old', {}, outdated))).rejects.toMatchObject(TOO_OLD)
    await world.run(3_000)
    expect(world.groups.a.view.id).toBe(id)
    expect(world.warnings).toContainEqual(expect.stringMatching(/^a ERR_TUTTI_VERSION: the process at .* too old/))
  })

  test('a join fails in a group that is too old, and that group continues', async () => {
    const world = await groupOf(1, { a: outdated, b: outdated, c: outdated })
    await expect(world.until(world.spawn('new'))).rejects.toMatchObject(TOO_OLD)
    await expectWorking(world, 'a', 'b', 'c')
  })

  test.each(casesInCi([1, 2, 3, 4], [0]))(
    'members wait while the previous release keeps an outdated joiner (%i)',
    async seed => {
      const world = await groupOf(seed, { a: previous, b: openGroup, c: openGroup })
      const maps = await world.until(
        Promise.all(['b', 'c'].map(name => ReplicatedMap.open(world.groups[name], 'stock'))),
      )
      await world.until(maps[0].set('before', 1))
      for (const to of ['b', 'c']) world.cut('old', to, { multicastOnly: true })
      const errors: unknown[] = []
      for (const name of ['b', 'c']) world.groups[name].on('error', error => errors.push(error))
      world.spawn('old', {}, outdated).catch(() => {})
      await world.run(4_500)
      for (const name of ['b', 'c']) expect(world.logs[name]).toContain('excluded')
      await world.run(30_000)
      // With logs, the servers may restart the group without the joiner.
      if (world.groups.a.view.members.some(({ name }) => name === 'old')) {
        await world.runUntil(() => world.waits.b?.reason === 'version', 60_000)
        expect(world.waits.b).toMatchObject({ members: ['old'], remedy: expect.stringMatching(/^old runs .* too old/) })
      } else expect(form.log).toBeDefined()
      world.crash('old')
      await expectWorking(world, 'a', 'b', 'c')
      await world.until(maps[0].set('after', 2))
      await world.run(500)
      expect(Object.fromEntries(maps[1])).toEqual({ before: 1, after: 2 })
      expect(errors).toEqual([])
    },
  )

  test.each(casesInCi([1, 2, 3, 4, 5, 6], [0, 1]))(
    'the group recovers if an invitation overtakes the refusal (%i)',
    async seed => {
      const world = await groupOf(seed, { a: previous, b: openGroup, c: openGroup })
      await expect(world.until(world.spawn('old', {}, outdated))).rejects.toMatchObject(TOO_OLD)
      await expectWorking(world, 'a', 'b', 'c')
    },
  )

  test.runIf(form.log)('servers restart without a log whose server is too old', async () => {
    const world = await groupOf(1, { a: openGroup, b: openGroup, c: previous })
    await world.until(world.groups.a.send('kept', { durable: true }))
    for (const name of ['a', 'b', 'c']) world.crash(name)
    const refusal = world.spawn('c', {}, outdated).catch(error => error)
    await world.until(Promise.all([world.spawn('a'), world.spawn('b')]))
    expect(await world.until(refusal)).toMatchObject(TOO_OLD)
    await expectWorking(world, 'a', 'b')
    expect(world.logs.b).toContain('a: kept')
  })
})
