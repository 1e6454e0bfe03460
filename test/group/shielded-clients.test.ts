import type { Group, JoinOptions, MemberReport } from 'tutti'
import { expect, test } from 'vitest'
import type { Ports } from '../../src/base/ports.js'
import { Operator } from '../../src/cli/operator/operator.js'
import { removeMember } from '../../src/cli/operator/removal.js'
import { Observer } from '../../src/group/observer.js'
import { metricsText } from '../../src/integrations/observe/metrics.js'
import { checkOptions } from '../../src/runtime/options.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

const SERVERS = ['a', 'b', 'c']
const SECRET = 'c2VjcmV0LW9mLXRoZS1maXJzdC1lbnZpcm9ubWVudC0x'

type Shield = (world: World, hosts: readonly string[]) => void

const firewall: Shield = (world, hosts) => {
  for (const from of hosts) for (const to of hosts) if (from !== to) world.cut(from, to)
}
const gateway: Shield = (world, hosts) => void world.translate(hosts)

/** Three servers, and clients and observers that reach nothing else. */
async function site(shield: Shield, clients = ['x', 'y'], options: JoinOptions = {}) {
  const common = { peers: ['10.0.0.1', '10.0.0.2', '10.0.0.3'], failureTimeoutMs: 3_000, ...options }
  const world = new World({ peers: true }, common)
  await world.until(Promise.all(SERVERS.map(name => world.spawn(name, { servers: 3 }))))
  shield(world, [...clients, 'observer0', 'observer1', 'observer2', 'observer3'])
  for (const name of clients) await world.until(world.spawn(name, { voter: false }))
  await world.run(1_000)
  let observers = 0
  const observe = async (): Promise<Observer> => {
    const name = `observer${observers++}`
    const ports = await new Promise<Ports>(resolve =>
      world.launch(name, 'orders', { name, ...common }, (_group, _options, ports) => {
        resolve(ports as Ports)
        return new Promise(() => {})
      }),
    )
    return new Observer('orders', ports, checkOptions('orders', options).keyring, true)
  }
  const survey = async (surveyor: Observer | Group): Promise<MemberReport[]> => {
    const reports: MemberReport[] = []
    const add = (report: MemberReport) => reports.push(report)
    surveyor.on('report', add).survey()
    await world.sleep(1_100)
    surveyor.off('report', add)
    return reports.sort((a, b) => a.name.localeCompare(b.name))
  }
  return { world, observe, survey }
}

const namesOf = (reports: readonly MemberReport[]): string[] => reports.map(({ name }) => name)

test.each([
  ['a firewall', firewall],
  ['a gateway', gateway],
  ['nothing', () => {}],
])('an observer gets one report of each member, with its own endpoint, behind %s', async (_, shield) => {
  const { world, observe, survey } = await site(shield)
  const reports = await world.until(survey(await observe()))
  expect(reports.map(({ name, endpoint }) => ({ name, endpoint }))).toEqual(
    world.groups.a.view.members
      .map(({ name, endpoint }) => ({ name, endpoint }))
      .sort((a, b) => a.name.localeCompare(b.name)),
  )
})

test('an observer finds more clients than one report names, also with a secret', { tags: 'slow' }, async () => {
  const clients = Array.from({ length: 20 }, (_, i) => `web${i + 10}`)
  const { world, observe, survey } = await site(gateway, clients, { secret: SECRET })
  const observer = await observe()
  await world.until(survey(observer))
  expect(namesOf(await world.until(survey(observer)))).toEqual([...SERVERS, ...clients])
})

test('observers and members that survey at the same time do not use up the answers of each other', async () => {
  const { world, observe, survey } = await site(gateway)
  const surveyors = [await observe(), await observe(), await observe(), await observe()]
  const all = await world.until(Promise.all([...surveyors, world.groups.a, world.groups.x].map(survey)))
  expect(all.map(reports => namesOf(reports).join(''))).toEqual([...surveyors.map(() => 'abcxy'), 'bcxy', 'abcy'])
})

test('reports and metrics say who is relayed', async () => {
  const { world, observe, survey } = await site(firewall)
  const reports = await world.until(survey(await observe()))
  expect(reports.slice(3).map(({ relayed }) => relayed)).toEqual([['y'], ['x']])
  expect(reports.flatMap(({ voter, relayed = [] }) => (voter ? relayed : [])).sort()).toEqual(['x', 'y'])
  expect(metricsText(world.groups.x)).toContain('tutti_relayed_clients{group="orders"} 1\n')
})

test('an operator makes a client leave that it does not reach', async () => {
  const { world, observe } = await site(gateway)
  const operator = new Operator((await observe()) as never, { now: () => world.nowMs, sleep: ms => world.sleep(ms) })
  allowWarnings('ERR_TUTTI_REMOVED')
  expect(await world.until(removeMember(operator, 'x', 10_000))).toEqual({ removed: 'x', how: 'left' })
  await world.run(5_000)
  expect(world.groups.a.view.members.map(({ name }) => name).sort()).toEqual([...SERVERS, 'y'])
})

test('an observer sees the clients that wait for a lost quorum', { tags: 'slow' }, async () => {
  allowWarnings(...FAULT_WARNINGS)
  const { world, observe, survey } = await site(gateway)
  world.crash('b')
  world.crash('c')
  await world.run(20_000)
  const reports = await world.until(survey(await observe()))
  expect(namesOf(reports)).toEqual(['a', 'x', 'y'])
  expect(new Set(reports.map(({ endpoint }) => endpoint.port)).size).toBe(3)
})
