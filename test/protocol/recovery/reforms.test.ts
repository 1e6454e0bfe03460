import { describe, expect, test } from 'vitest'
import { precedes } from '../../../src/protocol/membership/quorum/precedence.js'
import { type Application, LoggedWorld, namesIn, SeatedWorld } from '../../setup/logged-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED')

describe('servers that have restarted the old group lose against a re-formed one', { tags: 'slow' }, () => {
  const writes: Record<string, (world: SeatedWorld, member: Application) => Promise<unknown>> = {
    'a message': (world, member) => world.write(member, 'after'),
    'a message on a channel': (world, { group }) =>
      world.until(
        group
          .channel('news')
          .send('after')
          .then(() => group.internals.durability.confirm()),
      ),
    'a change of a map': async (world, member) => world.until((await world.openMap(member)).set('after', 1)),
  }

  /** c re-forms the group, and writes with d. a and b restart it behind a partition, with more voters. */
  async function meet(write: string, restartsNew: boolean): Promise<void> {
    const world = new SeatedWorld()
    const old = await world.found()
    await world.write(old[0], 'before')
    await world.until((await world.openMap(old[0])).set('before', 1))
    world.cutPower('a', 'b')
    await world.run(2_000)
    let c = old[2]
    c.group.reform()
    await world.spawn('d')
    await world.run(2_000)
    await writes[write](world, c)
    if (restartsNew) {
      world.cutPower('c', 'd')
      c = (await world.restart('c', 'd'))[0]
      await world.openMap(c)
    }
    const { lineage } = c.group.view
    const heal = world.partition(['a', 'b', 'e'])
    const apart = await world.restart('a', 'b', 'e')
    const [a] = apart
    await world.openMap(a)
    await world.write(a, 'apart')
    heal()
    await world.runUntil(() => namesIn(c).length === 4)
    await world.run(500)
    const returned = apart.find(({ group }) => namesIn(c).includes(group.self.name))!
    expect([returned.group.view.lineage, c.group.view.lineage]).toEqual([lineage, lineage])
    expect(returned.texts).toEqual(write === 'a message' ? ['before', 'after'] : ['before'])
  }

  test.each(Object.keys(writes))('that has confirmed %s', write => meet(write, false))
  test.each(Object.keys(writes))('that has confirmed %s, and restarted', write => meet(write, true))
})

test('old servers for which a re-formed group has no place never restart theirs', { tags: 'slow' }, async () => {
  const world = new SeatedWorld()
  const [, , c] = await world.found()
  await world.write(c, 'before')
  world.cutPower('a', 'b')
  await world.run(2_000)
  c.group.reform()
  await world.restart('d', 'e', 'f')
  await world.write(c, 'after')
  // They restart the old group at first, and lose against the new one.
  const old = await world.restart('a', 'b')
  await world.run(7_000)
  world.partition(['a', 'b'])
  await world.run(10_000)
  expect(old.map(({ group }) => group.hasQuorum)).toEqual([false, false])
  expect(world.waits.a.remedy).toContain('begins no other group')
})

test('old servers that a re-formed group has invited do not restart theirs while it admits them', async () => {
  const world = new SeatedWorld()
  const [, , c] = await world.found()
  world.cutPower('a', 'b')
  await world.run(2_000)
  c.group.reform()
  await world.spawn('d')
  await world.run(2_000)
  await world.write(c, 'after')
  // They miss its beacons, and its view change takes longer than a restart.
  const heals = [...'ab'].map(name => world.cut('c', name, { multicastOnly: true }))
  world.pause('d', 300)
  world.at(world.nowMs + 300, () => heals.map(heal => heal()))
  const [a] = await world.restart('a', 'b')
  expect(a.group.view.lineage).toBe(c.group.view.lineage)
})

test('an old server gets its copy in `discarded` if the group was re-formed without its confirmed write', {
  tags: 'slow',
}, async () => {
  const world = new SeatedWorld()
  const [a, , c] = await world.found()
  const [old, stale] = [await world.openMap(a), await world.openMap(c)]
  const heal = world.partition(['a', 'b'])
  await world.until(old.set('confirmed', 1))
  c.group.reform()
  await world.spawn('d')
  await world.run(2_000)
  await world.until(stale.set('after', 2))
  const discarded = []
  old.on('discarded', entries => discarded.push(...entries))
  heal()
  await world.runUntil(() => namesIn(a).length === 4)
  await world.run(500)
  expect([discarded, [...old]]).toEqual([[['confirmed', 1]], [['after', 2]]])
})

describe('a member that re-forms a running group by mistake loses', () => {
  async function reformApart(world: LoggedWorld, [a, , c]: Application[], meanwhile = async () => {}): Promise<void> {
    const [map] = [await world.openMap(a), await world.openMap(c)]
    await world.until(map.set('before', 1))
    const heal = world.partition(['c'])
    await world.run(2_000)
    c.group.reform()
    await meanwhile()
    await world.confirm(a, 'real')
    await world.run(2_000)
    heal()
    await world.runUntil(() => namesIn(a).length === 3)
    await world.run(500)
    expect([a.texts, c.texts]).toEqual([['real'], ['real']])
  }

  test('if it has written nothing', async () => {
    const world = new LoggedWorld()
    await reformApart(world, await world.startThree())
  })

  test('if it lacks the voters to confirm a write', { tags: 'slow' }, async () => {
    const world = new SeatedWorld()
    const members = await world.found()
    await reformApart(world, members, async () => {
      const deadline = new AbortController()
      const sending = members[2].group.send('alone', { signal: deadline.signal })
      await world.run(2_000)
      deadline.abort()
      await expect(sending).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    })
  })
})

test('re-forms count only if both lineages state them', () => {
  const claim = (lineage: string, voters: number, reforms?: number) => ({
    lineage,
    origin: 'a',
    forks: 0,
    substance: { logged: true, voters, reforms },
  })
  const reformed = claim('b', 2, 1)
  expect([precedes(reformed, claim('a', 3, 0)), precedes(reformed, claim('a', 3))]).toEqual([true, false])
  expect([precedes(claim('a', 3, 0), reformed), precedes(claim('a', 3), reformed)]).toEqual([false, true])
})
