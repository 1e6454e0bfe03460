import type { Health, MemberReport } from 'tutti'
import { observe } from 'tutti/observe'
import { expect, test, vi } from 'vitest'
import { commonHealth, healthOf, healthText } from '../../../src/base/health.js'
import { linesOf } from '../../../src/cli/top/lines.js'
import { ReportCollector } from '../../../src/integrations/observe/overview.js'
import { type App, ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const textAt = ({ group }: App): string => healthText(group.stats().health!)

function healthz({ group }: App): [number, string] {
  const response = { writeHead: vi.fn().mockReturnThis(), end: vi.fn() }
  observe(group)({ method: 'GET', url: '/healthz', headers: {} } as never, response as never)
  return [response.writeHead.mock.calls[0][0], String(response.end.mock.calls[0][0]).trim()]
}

test('a member that dies shows in the event, the stats, /healthz and one warning, until it is back', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_DEGRADED')
  const world = new ByzantineWorld()
  const [, b] = await world.startAll()
  const events: number[] = []
  b.group.on('health', ({ faultsLeft }) => events.push(faultsLeft))
  await world.run(2_000)
  expect([events, textAt(b), healthz(b)]).toEqual([[], 'all members are up; the group tolerates 1 fault', [200, 'ok']])
  world.crash('a')
  await world.talk(b, 1)
  await world.run(2_000)
  expect([events, b.warnings, b.group.stats().health!.primary]).toEqual([[0], [], 'b'])
  expect(healthz(b)).toEqual([200, 'ok, but a is down; one more fault would stop the group'])
  await world.run(11_000)
  expect(b.warnings).toEqual(['TUTTI_DEGRADED'])
  await world.startAll('a')
  await world.run(500)
  expect(events.at(-1)).toBe(1)
})

test('members that run but cannot vote make /healthz fail', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const [a] = await world.startAll()
  for (const name of 'cd') {
    world.crash(name)
    void world.spawn(name)
  }
  await world.run(1_500)
  expect(healthz(a)).toEqual([503, expect.stringContaining('too few members vote: c is joining, d is joining')])
})

test('a member that misses batches is behind, and a false height makes nobody else look so', {
  tags: 'slow',
}, async () => {
  const world = new ByzantineWorld()
  const [a, , c] = await world.startAll()
  c.liar.lies = ['false-status']
  await world.run(2_500)
  expect(a.group.stats().health!.members.filter(({ name, condition }) => name !== 'c' && condition !== 'up')).toEqual(
    [],
  )
  c.liar.lies = []
  world.impair({ loss: 1 }, { to: 'd' })
  await world.talk(a, 1)
  await world.run(2_500)
  expect(textAt(a)).toBe('d is behind; one more fault would stop the group')
})

test('a survey shows the convicted member and the primary in tutti top, and causes no warning', {
  tags: 'slow',
}, async () => {
  const world = new ByzantineWorld()
  const [a, b, c] = await world.startAll()
  const twin = await world.twin('a')
  await world.until(Promise.all([a.group.send('left'), twin.send('right')]))
  for (const host of ['a', "a'"]) world.crash(host)
  await world.talk(b, 1)
  await world.run(2_000)
  const reports = new ReportCollector('g')
  const heard: MemberReport[] = []
  b.group.on('report', report => heard.push(report))
  reports.add(b.group.survey())
  await world.run(10)
  for (const report of heard) reports.add(report)
  expect(heard.find(({ name }) => name === 'c')!.health).toEqual(c.group.stats().health)
  const text = linesOf(reports.overview).join('\n')
  expect(text).toMatch(/^a +down +\d+ +convicted\nb +up +\d+ +primary$/m)
  expect(text).toContain('a is convicted and down; one more fault would stop the group')
  expect([text.includes('sequencer'), b.warnings, c.warnings]).toEqual([false, [], []])
})

test('one report cannot slander a member', () => {
  const seen = (down: string): Health =>
    healthOf(
      [...'abcd'].map(name => ({
        name,
        condition: name === down ? 'down' : 'up',
        isConvicted: name === down,
        height: 1,
      })),
      down || 'a',
    )
  expect(commonHealth([seen('b'), seen(''), seen('')])).toEqual(seen(''))
})
