import { type Group, TuttiError } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { exportTo } from 'tutti/export'
import { TuttiStore } from 'tutti/rate-limit'
import { expect, test } from 'vitest'
import { reporter } from '../../src/recipes/reporter.js'
import { report } from '../../src/recipes/shared-state.js'
import { Simulation } from '../setup/any-hosts.js'
import { warningsOf } from '../warnings/warnings.js'

const failure = new TuttiError('ERR_TUTTI_STATE', 'it has failed')

const CAUSES: [cause: string, code: string, act: (group: Group) => unknown][] = [
  ['a failure of a recipe', 'ERR_TUTTI_STATE', group => report(group, 'the work', failure)],
  ['a failure of an integration', 'ERR_TUTTI_STATE', group => reporter(group)('the work', failure)],
  ['a rate limit that is opened twice', 'ERR_TUTTI_OPTION', group => [new TuttiStore(group), new TuttiStore(group)]],
  [
    'an export that is opened twice',
    'TUTTI_EXPORT_FAILED',
    group =>
      [1, 2].map(() => exportTo(group, { name: 'orders', last: async () => 0n, append: async () => {} } as never)),
  ],
]

async function memberWithLogger() {
  const codes: unknown[] = []
  const logger = { info() {}, warn: (fields: object | string) => codes.push(Object(fields).code) }
  const sim = new Simulation()
  return { codes, sim, group: await sim.join('orders', { name: 'a', logger }) }
}

// The guard fails a test in which the process gets the warning too.
test.each(CAUSES)('the logger gets the warning of %s', async (_, code, act) => {
  const { codes, sim, group } = await memberWithLogger()
  act(group)
  await sim.run(5_000)
  expect(codes).toContain(code)
})

test('the logger gets the warning of messages without a listener', async () => {
  const { codes, sim, group } = await memberWithLogger()
  group.on('view', () => {})
  const sender = (await sim.join('orders', { name: 'b' })).on('message', () => {})
  for (let i = 0; i < 500; i++) await sim.until(sender.send('x'.repeat(400)))
  await sim.run(5_000)
  expect(codes).toContain('TUTTI_MESSAGES_DROPPED')
})

test('the process gets the warning if joining fails', async () => {
  new TopicBus(Promise.reject(failure))
  await expect.poll(() => warningsOf('ERR_TUTTI_STATE')).toEqual(['the bus cannot open: it has failed'])
})
