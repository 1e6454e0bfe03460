import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Registry } from 'prom-client'
import { Server } from 'socket.io'
import { afterAll, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { FORMS } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { warningsOf } from '../../warnings/warnings.js'

const root = join(import.meta.dirname, '../../..')
const folder = mkdtempSync(join(tmpdir(), 'tutti-copy-'))
cpSync(join(root, 'package.json'), join(folder, 'package.json'))
cpSync(join(root, 'dist'), join(folder, 'dist'), { recursive: true, filter: path => !/\.(map|ts)$/.test(path) })
symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
afterAll(() => rmSync(folder, { recursive: true }))

const secondCopy = (entry: string) => createRequire(join(folder, 'package.json'))(`tutti/${entry}`)
const idle = () => {}

/** By entry point: each way to pass a group. */
const USES = {
  map: [({ ReplicatedMap }, group) => ReplicatedMap.open(group, 'm')],
  bus: [({ TopicBus }, group) => new TopicBus(group)],
  'rate-limit': [({ TuttiStore }, group) => new TuttiStore(group).init({ windowMs: 1_000 })],
  mqemitter: [({ MQEmitterTutti }, group) => new MQEmitterTutti(group)],
  export: [({ exportTo }, group) => exportTo(group, { name: 's', last: async () => undefined, append: idle })],
  'socket.io': [({ createAdapter }, group) => new Server({ adapter: createAdapter(group) })],
  observe: [
    ({ observe }, group) => observe(group),
    ({ registerPrometheus }, group) => registerPrometheus(new Registry(), group),
  ],
  leader: [({ leader }, group) => void leader(group, 'l', idle)],
  lock: [({ lock }, group) => lock(group, 'l', idle)],
  'run-once': [({ runOnce }, group) => runOnce(group, 'k'), ({ runCoordinator }, group) => runCoordinator(group)],
  shards: [({ shards }, group) => void shards(group, 's', 1, idle)],
  transactions: [({ transactions }, group) => transactions(group, 't')],
}

test('the table has every entry point that takes a group', () => {
  const others = ['.', './postgresql', './log', './sim', './bench', './package.json']
  const entries = Object.keys(manifest.exports).filter(entry => !others.includes(entry))
  expect(Object.keys(USES).map(entry => `./${entry}`)).toEqual(entries)
})

test.each(Object.entries(USES).flatMap(([entry, uses]) => uses.map(use => [entry, use])))(
  'tutti/%s warns once of a group that another copy has joined',
  async (entry, use) => {
    const site = new Site(FORMS.servers, 1)
    const [a] = await site.open()
    await site.until(Promise.resolve(use(secondCopy(entry), Promise.resolve(a))))
    await site.run(100)
    expect(await warningsOf('TUTTI_TWO_COPIES')).toEqual([expect.stringContaining("serverExternalPackages: ['tutti']")])
    await site.until(secondCopy('map').ReplicatedMap.open(a, 'another'))
    expect(await warningsOf('TUTTI_TWO_COPIES')).toHaveLength(1)
  },
)

test.each(['servers', 'logs', 'serve', 'byzantine'])('the map of another copy works (%s)', async form => {
  const site = new Site(FORMS[form], 1)
  await site.open()
  const [atA, atB] = await site.each(group => secondCopy('map').ReplicatedMap.open(group, 'sessions'))
  const session = { user: 'ann', draft: 'x'.repeat(5_000) }
  const watcher = atB.watch()
  await site.until(atA.set('ann', session))
  expect((await site.until(watcher.next())).value.value).toEqual(session)
  expect(await site.until(atA.update('ann', ({ draft }) => draft.length))).toBe(5_000)
  await site.until(atA.set('ann', session))
  if (form !== 'byzantine') await site.until(atA.set('bob', 1, { ttl: 1_000 }))
  await site.run(3_000)
  expect([[...atA], [...atB]]).toEqual([[['ann', session]], [['ann', session]]])
  await warningsOf('TUTTI_TWO_COPIES')
})
