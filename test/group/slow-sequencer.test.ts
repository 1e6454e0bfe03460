// @module-tag slow

import { expect, test } from 'vitest'
import { ReportCollector } from '../../src/integrations/observe/overview.js'
import { FORMS, type FormName } from '../contract/forms.js'
import { Site } from '../contract/site.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'

async function start(form: FormName = 'logs') {
  const sim = new Site(FORMS[form], 1)
  const [{ view }] = await sim.open({ failureTimeoutMs: 3_000 })
  const [sequencer, other] = view.members.map(({ name }) => name)
  const writer = sim.all.findLast(({ self }) => self.name !== sequencer && self.name !== other)!
  const write = async (seconds: number) => {
    for (const untilMs = sim.nowMs + seconds * 1_000; sim.nowMs < untilMs; await sim.run(500))
      await sim.until(sim.confirm(writer.self.name, 'write'))
  }
  const stall = (name: string, times: number) => {
    for (let i = 0; i < times; i++) sim.at(sim.nowMs + 3_000 * i, () => sim.pause(name, 1_000))
  }
  const impair = (name: string, impairment: object) => {
    for (const scope of [{ from: name }, { to: name }]) sim.impair(impairment, scope)
  }
  return { sim, sequencer, other, writer, write, stall, impair }
}

const warnings = () => warningsOf('TUTTI_SLOW_SEQUENCER')

test.each(['default', 'servers', 'logs', 'serve'] as const)(
  'a sequencer that often stalls is named until it stops (%s)',
  async form => {
    const { sim, sequencer, writer, write, stall } = await start(form)
    stall(sequencer, 20)
    await write(58)
    expect(writer.stats().slowSequencer).toEqual({ name: sequencer, cause: 'stalls', ms: expect.closeTo(1_100, -3) })
    const warning = expect.stringMatching(`the sequencer ${sequencer} often stalls for about .*restart it`)
    expect(await warnings()).toEqual(writer.view.members.slice(1).map(() => warning))

    const reports = new ReportCollector(writer.name)
    await sim.run(1_000)
    writer.on('report', report => reports.add(report)).survey()
    await sim.run(200)
    expect(reports.end().alerts).toContainEqual(
      expect.objectContaining({ reason: 'slow-sequencer', members: [sequencer] }),
    )

    await write(35)
    expect(writer.stats().slowSequencer).toBeNull()
    expect(writer.view.members[0].name).toBe(sequencer)
  },
)

test('a distant sequencer is named, and its restart is a remedy', async () => {
  const { sim, sequencer, writer, write, impair } = await start()
  impair(sequencer, { delayMs: [15, 15] })
  await write(65)
  expect(writer.stats().slowSequencer).toEqual({ name: sequencer, cause: 'distance', ms: expect.closeTo(31, -1) })
  expect(await warnings()).toEqual(Array(2).fill(expect.stringContaining('is far from the other voters')))
  await sim.until(sim.groups[sequencer].leave())
  await sim.until(sim.boot(sequencer))
  await write(65)
  expect(writer.stats().slowSequencer).toBeNull()
  const fromMs = sim.nowMs
  await sim.until(sim.confirm(writer.self.name, 'write'))
  expect(sim.nowMs - fromMs).toBeLessThan(15)
})

const INNOCENT = {
  'it stalls twice': ({ stall, sequencer }) => stall(sequencer, 2),
  'another member stalls': ({ stall, other }) => stall(other, 20),
  'another member is far': ({ impair, other }) => impair(other, { delayMs: [50, 50] }),
  'all members are far apart': ({ sim }) => sim.impair({ delayMs: [50, 50] }),
  "another member's link loses half of its packets": ({ impair, other }) => impair(other, { loss: 0.5 }),
}

test.each(Object.entries(INNOCENT))('the sequencer is not blamed if %s', async (_, cause) => {
  allowWarnings('TUTTI_WAITING')
  const site = await start()
  cause(site)
  await site.write(65)
  expect(await warnings()).toEqual([])
})

test('a sequencer for which nobody waits is not blamed', async () => {
  const { sim, sequencer, stall } = await start('servers')
  stall(sequencer, 20)
  await sim.run(65_000)
  expect(await warnings()).toEqual([])
})
