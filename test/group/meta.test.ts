import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { expect, test } from 'vitest'
import { nextView } from '../../src/protocol/membership/agreement/next-view.js'
import { checkOptions } from '../../src/runtime/options.js'
import { FEATURES } from '../../src/wire/features.js'
import { decodeMeta } from '../../src/wire/meta.js'
import type { Profile } from '../../src/wire/profile.js'
import type { Peer } from '../../src/wire/view-codec.js'
import { peerOf, viewOf } from '../protocol/membership/views.js'
import { Simulation } from '../setup/any-hosts.js'
import { newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

const metasAt = ({ view }: Group) => Object.fromEntries(view.members.map(({ name, meta }) => [name, meta]))
/** Metadata with so many bytes as JSON. */
const sized = (bytes: number) => ({ x: 'x'.repeat(bytes - 8) })

test('every member has the metadata in views, messages and departures, also after an exclusion', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const sim = newWorld()
  const own = { port: 1, zones: ['eu'], unset: undefined }
  const a = await sim.join('api', { name: 'a', meta: own })
  own.port = 9
  const b = await sim.join('api', { name: 'b', meta: sized(512) })
  const c = await sim.join('api', { name: 'c' })
  const expected = { a: { port: 1, zones: ['eu'] }, b: sized(512), c: undefined }
  const seen: unknown[] = []
  c.on('message', ({ from }) => seen.push(from.meta))
  c.on('told', ({ from }) => seen.push(from.meta))
  c.on('view', (_, { left }) => seen.push(...left.map(({ meta }) => meta)))
  await sim.until(Promise.all([a.send('hello'), a.tell(c.self, 'hello')]))
  await sim.run(100)
  sim.pause('a', 3_000)
  await sim.run(6_000)
  for (const group of [a, b, c]) expect(metasAt(group)).toEqual(expected)
  expect([...seen, a.self.meta, a.leader?.meta]).toEqual([...Array(4).fill(expected.a), expected.b])
  expect(Object.isFrozen(a.self.meta!.zones)).toBe(true)
  expect(c.self).not.toHaveProperty('meta')
})

test.each([{}, { servers: 2 }])(
  'a restart from logs has new metadata, and replays the old: %o',
  { tags: 'slow' },
  async more => {
    const sim = newWorld()
    const start = (run: number) =>
      sim.until(
        Promise.all(
          ['a', 'b'].map(name =>
            sim.launch(name, 'api', { name, meta: { run }, log: { dir: 'log' }, expect: 2, ...more }),
          ),
        ),
      )
    const [a] = await start(1)
    await sim.until(a.send('hello', { durable: true }))
    await sim.run(1_000)
    for (const name of 'ab') sim.crash(name)
    const groups = await start(2)
    const replayed: unknown[] = []
    groups[1].on('message', ({ from }) => replayed.push(from.meta))
    await sim.run(1_000)
    for (const group of groups) expect(metasAt(group)).toEqual({ a: { run: 2 }, b: { run: 2 } })
    expect(replayed).toEqual([{ run: 1 }])
  },
)

const cycle: Record<string, unknown> = {}
cycle.self = cycle
test.each([
  [[1], 'meta must be a plain object'],
  [null, 'meta must be a plain object'],
  [{ at: new Date() }, 'meta.at must be a string, a finite number'],
  [{ ports: [1, Number.NaN] }, 'meta.ports[1] must be'],
  [{ id: 1n }, 'meta.id must be'],
  [cycle, 'meta.self contains itself'],
  [sized(513), 'meta has 513 bytes as JSON, and the limit is 512'],
  [{ x: 'ä'.repeat(253) }, 'meta has 514 bytes'],
])('join refuses metadata that would not arrive as it is: %#', (meta, message) => {
  expect(() => checkOptions('api', { meta } as JoinOptions)).toThrow(message)
})

/** The members of the view after one whose members all have the most metadata. */
function membersAfter(size: number, profiles: readonly Profile[]): readonly Peer[] {
  const peers = Array.from({ length: size }, (_, i) => ({
    ...peerOf('a1'),
    name: `${i}`,
    incarnation: `${i}`,
    meta: sized(512),
  }))
  const view = { ...viewOf(1, 'a1'), members: peers, features: FEATURES, logged: false }
  const request = { expect: 0, checkBodies: false, lineage: 'another', token: 0 }
  const joiners = profiles.map((profile, i) => ({
    ...request,
    profile,
    peer: { ...peerOf(`${'xyz'[i]}1`), name: 'xyz'[i] },
  }))
  const knowledge = { received: new Set<string>(), profiles: new Map(), index: 0, isEmpty: true, token: 0 }
  return nextView(
    view,
    peers,
    peers[0],
    joiners,
    { ...knowledge, mayVote: () => true, hasChanges: () => false, writeIndex: () => 0 },
    1,
  ).next!.members
}

test('a view admits only the joiners whose metadata it has room for', () => {
  const members = membersAfter(
    255,
    [sized(512), sized(9), undefined].map(meta => ({ features: FEATURES, meta })),
  )
  expect(members.slice(255).map(({ name }) => name)).toEqual(['x', 'z'])
})

test('a survey reports metadata', async () => {
  const sim = new Simulation()
  await sim.join('api', { name: 'a', meta: sized(512) })
  const b = await sim.join('api', { name: 'b' })
  b.survey()
  expect(await sim.until(once(b, 'report'))).toMatchObject([{ meta: sized(512), place: { next: ['b'] } }])
})

test('a Byzantine group refuses metadata', () => {
  const byzantine = { key: '', members: { a: '', b: '', c: '', d: '' } }
  expect(() => checkOptions('api', { name: 'a', byzantine, meta: {} })).toThrow('does not support meta')
})

test.each(['[1]', '{', '{"a":1e20}', '{"a": 1}', JSON.stringify(sized(513))])('malformed metadata: %#', text => {
  expect(decodeMeta(text)).toBeUndefined()
})
