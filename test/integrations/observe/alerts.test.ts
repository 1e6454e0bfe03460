import type { Group, JoinOptions } from 'tutti'
import { expect, test } from 'vitest'
import { metricsText } from '../../../src/integrations/observe/metrics.js'
import { ReportCollector } from '../../../src/integrations/observe/overview.js'
import { Simulation } from '../../setup/any-hosts.js'

const SEATED = { servers: 3, log: { dir: 'log' }, failureTimeoutMs: 3_000 }

/** Starts a, b and c. `look` surveys them from a, as `watch` does, and returns the texts of the alerts. */
async function start(options: JoinOptions) {
  const sim = new Simulation()
  const join = (name: string) => sim.join('orders', { name, ...options })
  const [a, , c] = await Promise.all(['a', 'b', 'c'].map(join))
  await sim.run(1_000)
  const reports = new ReportCollector(a.name)
  a.on('report', report => reports.add(report))
  const look = async (afterMs = 1_000) => {
    await sim.run(afterMs)
    reports.begin()
    reports.add(a.survey())
    await sim.run(200)
    return textsOf(reports)
  }
  expect(await look()).toEqual([])
  return { sim, a, c, join, look, reports }
}

const textsOf = (reports: ReportCollector) => reports.end().alerts.map(({ text }) => text)
const raised = (group: Group) => metricsText(group).match(/^tutti_(absent_seat|missing_servers)\S* [1-9]/gm) ?? []

test('a server that is cut off is silent at once, and then an absent seat until it returns', {
  tags: 'slow',
}, async () => {
  const { sim, a, look } = await start(SEATED)
  sim.partition(['a', 'b'], ['c'])
  expect(await look()).toEqual(['No answer from c.'])
  expect(await look(5_000)).toEqual(['1 of 3 seats is absent: c.'])
  expect(raised(a)).toEqual([
    'tutti_absent_seat{group="orders",member="c"} 1',
    'tutti_missing_servers{group="orders"} 1',
  ])
  sim.heal()
  expect([await look(5_000), raised(a)]).toEqual([[], []])
})

test('a lone server has no quorum', { tags: 'slow' }, async () => {
  const { sim, look, reports } = await start(SEATED)
  sim.partition(['a'], ['b', 'c'])
  expect(await look(5_000)).toEqual(['No member that answers has a quorum. No answer from b, c.'])
  expect(reports.overview.alerts).toMatchObject([
    { reason: 'no-quorum', members: ['b', 'c'], remedy: expect.stringMatching(/run: tutti reform orders$/) },
  ])
})

test('without seats, the servers are counted', async () => {
  const { sim, a, c, look, reports } = await start({ servers: 3 })
  await sim.until(c.leave())
  expect(await look()).toEqual(['The view has only 2 of 3 servers.'])
  for (const { report } of reports.overview.views[0].members)
    expect(report?.servers).toEqual({ expected: 3, present: 2 })
  expect(raised(a)).toEqual(['tutti_missing_servers{group="orders"} 1'])
})

test('without `servers`, an excluded member is missed for a minute, or until it returns', {
  tags: 'slow',
}, async () => {
  const { sim, join, look } = await start({})
  sim.crash('c')
  expect(await look(2_000)).toEqual(['Excluded in the last minute, and not back: c.'])
  await sim.until((await join('c')).leave())
  expect(await look()).toEqual([])
  await join('c')
  sim.crash('c')
  expect(await look(65_000)).toEqual([])
})

test('the names outlast a time in which nobody answers', async () => {
  const { reports } = await start({})
  for (let i = 0; i < 6; i++) {
    reports.begin()
    expect(textsOf(reports)).toEqual(['No member answers any more. Last seen: a, b, c.'])
  }
})

test('a member whose answers are always late is not silent', async () => {
  const { sim, a, reports } = await start({})
  await sim.run(1_000)
  a.survey()
  await sim.run(200)
  reports.begin()
  reports.add(a.survey())
  expect(textsOf(reports)).toEqual([])
})

test('a member without a view shows that in its metrics and to an observer', { tags: 'slow' }, async () => {
  const { sim, c } = await start(SEATED)
  sim.partition(['a', 'b'], ['c'])
  await sim.run(5_000)
  let metrics = ''
  const reports = new ReportCollector(c.name)
  c.once('rejoining', () => {
    metrics = metricsText(c)
    reports.add(c.survey())
  })
  sim.heal()
  await sim.run(5_000)
  expect(metrics).toContain('tutti_has_view{group="orders"} 0')
  expect(textsOf(reports)).toEqual([expect.stringContaining('No member that answers has a view.')])
})
