// @module-tag slow

import { expect, test } from 'vitest'
import { planReform, reformGroup } from '../../../src/cli/operator/reforming.js'
import { removeMember } from '../../../src/cli/operator/removal.js'
import { namesIn } from '../../setup/logged-world.js'
import { OperatedWorld } from '../../setup/operated-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const SERVERS = { servers: 3 }

async function seated() {
  const world = new OperatedWorld()
  const members = await Promise.all([...'abc'].map(name => world.spawn(name, SERVERS)))
  await world.confirm(members[0], 'kept')
  await world.run(500)
  return { world, members, operator: await world.operator() }
}

test.each(['fail', 'leave', 'fail, and the third restarts'])(
  'a group of three seats is re-formed after two servers %s, and writes with one replacement',
  async how => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const { world, members, operator } = await seated()
    if (how === 'leave') for (const { group } of members.slice(0, 2)) await world.until(group.leave())
    else world.cutPower('a', 'b')
    const isRestarted = how.endsWith('restarts')
    if (isRestarted) world.cutPower('c')
    const survivor = isRestarted ? world.spawn('c', SERVERS) : Promise.resolve(members[2])
    const replacement = world.spawn('x', SERVERS)
    await world.run(3_000)
    const plan = await world.until(planReform(operator))
    expect(plan).toMatchObject({ founder: { name: 'c' }, missing: ['a', 'b'] })
    expect(await world.until(reformGroup(operator, plan))).toMatchObject({ members: ['c', 'x'] })
    const [c, x] = await world.until(Promise.all([survivor, replacement]))
    await world.confirm(x, 'new')
    await world.until((await world.openMap(c)).set('key', 1))
    expect([c.texts, x.texts]).toEqual(Array(2).fill(['kept', 'new']))
  },
)

test('one of three seated servers can be removed, but not a second one', async () => {
  allowWarnings('ERR_TUTTI_REMOVED')
  const { world, members, operator } = await seated()
  await world.until(removeMember(operator, 'a', 30_000))
  await expect(world.until(removeMember(operator, 'b', 30_000))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
  await world.confirm(members[1], 'new')
  expect(namesIn(members[1])).toEqual(['b', 'c'])
})
