import { describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { withhold } from './withhold.js'

const SERVER = { servers: 3, confirm: 'majority', log: { dir: 'log' } }
const CLIENT = { voter: false }

describe.each([
  ['five voters', {}, {}],
  ['three servers and two clients', SERVER, CLIENT],
])('%s', (_, server, client) => {
  // With `peers`, a member sends little to a host that it does not hear. So its heartbeats can crowd out its reports.
  async function cutOff() {
    const sim = new Simulation()
    const join = (name, options) => sim.join('g', { name, failureTimeoutMs: 3_000, ...options })
    const groups = await sim.until(Promise.all([...'abc'].map(name => join(name, { expect: 3, ...server }))))
    for (const name of 'de') groups.push(await sim.until(join(name, client)))
    for (const group of groups) group.on('message', () => {})
    await sim.run(2_000)
    const ranked = groups[0].view.members.map(({ name }) => groups.find(({ self }) => self.name === name))
    const [coordinator, second, third, fourth, fifth] = ranked
    withhold(sim, coordinator, ({ suspect }) => suspect?.accused.includes(0))
    const heals = [third, fifth].map(({ self }) => sim.cut(coordinator.self.name, self.name))
    const names = () => coordinator.view.members.map(({ name }) => name)
    const healthy = [coordinator, second, fourth].map(({ self }) => self.name)
    return { sim, join, writer: fourth, heals, names, healthy }
  }

  test('members that do not hear the coordinator are excluded, although their reports miss it', async () => {
    const { sim, names, healthy } = await cutOff()
    await sim.run(6_000)
    expect(names()).toEqual(healthy)
  })

  test('a view change does not wait for them', async () => {
    allowWarnings('TUTTI_WAITING')
    const { sim, join, writer, names, healthy } = await cutOff()
    await sim.run(100)
    join('f', client).catch(() => {})
    await sim.run(4_000)
    let isWritten = false
    void writer.send('write', { order: 'total' }).then(() => (isWritten = true))
    await sim.run(2_000)
    expect([isWritten, names()]).toEqual([true, [...healthy, 'f']])
  })

  test('they stay if the link returns before the coordinator would have excluded them', async () => {
    const { sim, heals, names } = await cutOff()
    await sim.run(4_000)
    for (const heal of heals) heal()
    const before = names()
    for (let step = 0; step < 50; step++) {
      await sim.run(100)
      expect(names()).toEqual(before)
    }
    expect(before).toHaveLength(5)
  })
})
