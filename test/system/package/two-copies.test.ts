import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Registry } from 'prom-client'
import { Server } from 'socket.io'
import type { Group } from 'tutti'
import { afterAll, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { FORMS } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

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
  bus: [({ TopicBus }, group) => new TopicBus(group).publish('t', 1)],
  'rate-limit': [
    async ({ TuttiStore }, group) => {
      const store = new TuttiStore(group)
      store.init({ windowMs: 1_000 })
      await nextTurn()
      store.increment('ann')
    },
  ],
  mqemitter: [
    ({ MQEmitterTutti }, group) => new MQEmitterTutti(group).persistence.setup({}),
    ({ MQEmitterTutti }, group) => {
      const emitter = new MQEmitterTutti(group)
      return promisify(emitter.emit).call(emitter, { topic: 't' })
    },
  ],
  export: [
    ({ exportTo }, group) =>
      exportTo(group, { name: 's', last: async () => undefined, append: idle }).on('error', idle).ready,
  ],
  'socket.io': [({ createAdapter }, group) => new Server({ adapter: createAdapter(group) })],
  observe: [
    ({ observe }, group) => observe(group),
    ({ observePage }, group) => observePage(group),
    ({ watch }, group) => watch(group, idle),
    ({ registerPrometheus }, group) => registerPrometheus(new Registry(), group),
  ],
  leader: [({ leader }, group) => leader(group, 'l', idle)],
  lock: [({ lock }, group) => lock(group, 'l', idle)],
  'run-once': [
    ({ runOnce }, group) => runOnce(group, 'k'),
    ({ runCoordinator }, group) => runCoordinator(group).shouldRun('k', 1_000),
  ],
  shards: [({ shards }, group) => shards(group, 's', 1, idle)],
  transactions: [({ transactions }, group) => transactions(group, 't')],
}

test('the table has every entry point that takes a group', () => {
  const others = ['.', './postgresql', './log', './sim', './bench', './package.json']
  const entries = Object.keys(manifest.exports).filter(entry => !others.includes(entry))
  expect(Object.keys(USES).map(entry => `./${entry}`)).toEqual(entries)
})

const CASES = Object.entries(USES).flatMap(([entry, uses]) => uses.map(use => [entry, use]))
const REFUSAL = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining("serverExternalPackages: ['tutti']") }

async function expectRefusal(entry: string, use, passed: (group: Group) => unknown): Promise<void> {
  if (entry === 'export') allowWarnings('TUTTI_EXPORT_FAILED')
  const site = new Site(FORMS.servers, 1)
  const [a] = await site.open()
  await expect(site.until(Promise.try(use, secondCopy(entry), passed(a)))).rejects.toMatchObject(REFUSAL)
}

test.each(CASES)('tutti/%s refuses a group that another copy has joined', (entry, use) =>
  expectRefusal(entry, use, group => group),
)

test.each(CASES.filter(([entry]) => !['observe', 'socket.io'].includes(entry)))(
  'tutti/%s refuses the promise of such a group',
  (entry, use) => {
    // An adapter also reports that it cannot open.
    allowWarnings('ERR_TUTTI_OPTION')
    return expectRefusal(entry, use, group => Promise.resolve(group))
  },
)

test('tutti/socket.io reports the promise of such a group', async () => {
  const [a] = await new Site(FORMS.servers, 1).open()
  new Server({ adapter: secondCopy('socket.io').createAdapter(Promise.resolve(a)) })
  await nextTurn()
  expect(await warningsOf('ERR_TUTTI_OPTION')).toEqual([REFUSAL.message])
})

test('tutti/observe reports the promise of such a group', async () => {
  const [a] = await new Site(FORMS.servers, 1).open()
  const { observe, registerPrometheus } = secondCopy('observe')
  registerPrometheus(new Registry(), Promise.resolve(a))
  await using server = createServer(observe(Promise.resolve(a))).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/healthz`)
  expect([response.status, await response.text()]).toEqual([503, REFUSAL.message])
  expect(await warningsOf('ERR_TUTTI_OPTION')).toEqual([REFUSAL.message])
})
