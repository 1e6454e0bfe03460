import type { Group, MemberReport } from 'tutti'
import { beforeEach, expect, test } from 'vitest'
import { ViewHistory } from '../../../src/integrations/observe/view-history.js'
import { tutti } from '../../../src/wire/generated/control.js'
import { HEADER_BYTES } from '../../../src/wire/header.js'
import { encodeReport, Surveyor } from '../../../src/wire/survey.js'
import { Simulation } from '../../setup/any-hosts.js'
import { membersOf } from '../../setup/world.js'

let sim: Simulation
let history: ViewHistory
beforeEach(() => {
  sim = new Simulation()
  history = new ViewHistory()
})

const join = (name: string, options = {}) => sim.join('orders', { name, ...options })
const texts = () => history.views.map(({ id, size, text }) => `${id} (${size}): ${text}`).reverse()

/** Takes the reports that the other members send over the wire. */
async function survey(group: Group): Promise<void> {
  const add = (report: MemberReport) => history.add(report, sim.nowMs)
  group.on('report', add).survey()
  await sim.run(1_100)
  group.off('report', add)
}

function decode(surveyed: tutti.Surveyed.$Properties): MemberReport {
  const surveyor = new Surveyor(() => 7)
  surveyor.request()
  return surveyor.read(surveyed, { address: '127.0.0.1', port: 1 })!
}

test('one survey tells why and when each of the last views began', { tags: 'slow' }, async () => {
  const a = await join('a')
  const [b, c] = [await join('b'), await join('c')]
  await join('d')
  await sim.until(c.leave())
  await sim.run(1_000)
  sim.crash('d')
  await sim.runUntil(() => a.view.members.length === 2)
  const excludedAtMs = sim.nowMs
  await sim.run(5_000)
  await survey(b)
  expect(texts()).toEqual([
    '1 (1): a created the group',
    '2 (2): b joined',
    '3 (3): c joined',
    '4 (4): d joined',
    '5 (3): c left gracefully',
    '6 (2): d was excluded',
  ])
  expect(Math.abs(history.views[0].atMs - excludedAtMs)).toBeLessThan(10)
})

test('a joiner does not report that the others have joined', async () => {
  const a = await join('a')
  const b = await join('b')
  await survey(a)
  expect(texts()).toEqual(['2 (2): cause not reported'])
  await survey(b)
  expect(texts()).toEqual(['1 (1): a created the group', '2 (2): b joined'])
})

test('a member with a log joins, and then becomes a voter', { tags: 'slow' }, async () => {
  await join('a', { log: { dir: 'log' } })
  await survey(await join('b', { log: { dir: 'log' } }))
  expect(texts().slice(1)).toEqual(['2 (2): b joined', '3 (2): b became a voter'])
})

test('a re-formed group continues the history in a new lineage', { tags: 'slow' }, async () => {
  const groups = await membersOf(sim, ['a', 'b', 'c'])
  const [a] = groups
  history.add(a.survey(), sim.nowMs)
  for (const group of groups) group.on('waiting', () => {})
  const before = history.views
  for (const name of ['b', 'c']) sim.crash(name, { isSilent: true })
  await sim.run(5_000)
  a.reform()
  await sim.runUntil(() => a.view.members.length === 1)
  history.add(a.survey(), sim.nowMs)
  const [latest, ...older] = history.views
  expect(latest).toMatchObject({ lineage: a.view.lineage, size: 1 })
  expect(latest.text).toBe('b and c are gone; the remaining members continue the group')
  expect(older).toEqual(before)
})

test('names without room are counted, and a report never exceeds its packet', { tags: 'slow' }, async () => {
  const a = await join('a')
  await Promise.all(['b', 'c', 'd'].map(letter => join(letter.repeat(120))))
  const report = a.survey()
  expect(report.changes!.some(({ omitted }) => omitted > 0)).toBe(true)
  for (const { members } of report.changes!) expect(members.length).toBeLessThanOrEqual(1)
  for (let bytesMax = 250; bytesMax <= 1_232; bytesMax++) {
    const { surveyed } = encodeReport(report, 7, bytesMax)
    expect(HEADER_BYTES + tutti.Surveyed.encode(surveyed!).finish().length).toBeLessThan(bytesMax)
  }
  expect(decode(encodeReport(report, 7, 1_232).surveyed!).changes![0]).toEqual(report.changes![0])
})

test('malformed changes are dropped, and a kind from a later release is counted', () => {
  const sound = { view: 2, size: 2, names: ['b', 'c'], changes: [3, 99] }
  const bad = [{ view: 0 }, { size: 1e6 }, { ageMs: -1 }, { ageMs: Number.NaN }].map(part => ({ ...sound, ...part }))
  const identity = { nonce: 7, name: 'a', incarnation: new Uint8Array(8), lineage: new Uint8Array(8) }
  history.add(decode({ ...identity, view: 2, size: 2, changes: [...bad, sound] }), 0)
  expect(texts()).toEqual(['2 (2): b joined; 1 more member changed'])
})

test('the history keeps the last 100 views in their order, although the clock is set back', async () => {
  const report = (await join('a')).survey()
  for (let view = 1; view <= 150; view++)
    history.add({ ...report, place: { ...report.place!, view }, changes: [] }, view < 120 ? 1e6 + view : view)
  expect(history.views.map(({ id }) => id)).toEqual(Array.from({ length: 100 }, (_, i) => 150 - i))
})
