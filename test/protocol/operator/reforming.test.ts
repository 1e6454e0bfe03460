import type { JoinOptions } from 'tutti'
import { expect, test } from 'vitest'
import { planReform, reformGroup, reviewPlan } from '../../../src/cli/operator/reforming.js'
import { namesIn } from '../../setup/logged-world.js'
import { NO_LOG, OperatedWorld } from '../../setup/operated-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_POSSIBLE_LOSS')

const secret = '5f0c8a1be4d7936250aa17c3e98b4d6f'

/** Five members, of which d and e survive. */
async function stranded(options: JoinOptions = {}) {
  const world = new OperatedWorld()
  const [a, , , d, e] = await world.startAll('abcde', options)
  await world.until(a.group.send('kept', { safe: true }))
  await world.run(100)
  world.cutPower('a', 'b', 'c')
  await world.run(3_000)
  return { world, d, e, operator: await world.operator(options) }
}

test.each([
  ['with logs', {}],
  ['without logs', NO_LOG],
  ['with a secret', { secret }],
])('the survivors of a group %s continue together', { tags: 'slow' }, async (_, options) => {
  const { world, d, e, operator } = await stranded(options)
  const plan = await world.until(planReform(operator))
  expect(plan).toMatchObject({ founder: { name: 'd' }, missing: ['a', 'b', 'c'], ahead: [] })
  expect(await world.until(reformGroup(operator, plan))).toEqual({ founder: 'd', members: ['d', 'e'], outside: [] })
  await world.until(e.group.send('new', { safe: true }))
  await world.run(100)
  expect([d.texts, e.texts]).toEqual(Array(2).fill(['kept', 'new']))
})

test('the longest log continues, also if its member has restarted and waits in `join`', { tags: 'slow' }, async () => {
  const world = new OperatedWorld()
  const [a] = await world.startAll('abcde')
  await world.confirm(a, 'early')
  world.crash('d')
  await world.run(3_000)
  await world.confirm(a, 'late')
  await world.run(100)
  world.crash('e')
  world.cutPower('a', 'b', 'c')
  const restarted = Promise.all([world.spawn('d'), world.spawn('e')])
  await world.run(3_000)
  const operator = await world.operator()
  expect(await world.until(planReform(operator, 'd'))).toMatchObject({ founder: { name: 'd' }, ahead: ['e'] })
  const plan = await world.until(planReform(operator))
  expect(await world.until(reformGroup(operator, plan))).toMatchObject({ founder: 'e', members: ['d', 'e'] })
  const members = await world.until(restarted)
  await world.run(100)
  expect(members.map(({ texts }) => texts)).toEqual(Array(2).fill(['early', 'late']))
})

test('an empty server neither counts as a quorum nor becomes the founder', { tags: 'slow' }, async () => {
  const { world, operator } = await stranded()
  world.cutPower('d')
  const empty = world.spawn('blank', { expect: 2 })
  await world.run(3_000)
  await expect(world.until(planReform(operator, 'blank'))).rejects.toMatchObject({ code: 'ERR_TUTTI_STATE' })
  await expect(world.until(planReform(operator, 'x'))).rejects.toMatchObject({ code: 'ERR_TUTTI_NOT_MEMBER' })
  expect(await world.until(reformGroup(operator, await world.until(planReform(operator))))).toMatchObject({
    founder: 'e',
  })
  const blank = await world.until(empty)
  await world.run(100)
  expect(blank.texts).toEqual(['kept'])
})

test('a minority is not re-formed while the operator reaches a quorum', async () => {
  const world = new OperatedWorld()
  await world.startAll('abc')
  for (const name of 'ab') world.cut('c', name)
  for (const name of 'ab') world.cut(name, 'c')
  await world.run(3_000)
  await expect(world.until(planReform(await world.operator(), 'c'))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
})

test('a member whose quorum is back refuses, and a copy of that instruction has no effect later', {
  tags: 'slow',
}, async () => {
  const world = new OperatedWorld()
  const [, , c] = await world.startAll('abc')
  const { lineage, id } = c.group.view
  const operator = await world.operator()
  for (const name of 'ab') world.pause(name, 8_000)
  await world.run(3_000)
  const plan = await world.until(planReform(operator))
  await world.run(5_000)
  await expect(world.until(reviewPlan(operator, plan))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
  await expect(world.until(reformGroup(operator, plan))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })

  world.cutPower('a', 'b')
  await world.run(3_000)
  for (const repeat of world.repetitions) repeat()
  await world.run(1_000)
  expect(c.group.view).toMatchObject({ lineage, id })
})

test('a plan is void once its founder is in another view', { tags: 'slow' }, async () => {
  const { world, d, operator } = await stranded()
  const plan = await world.until(planReform(operator))
  await world.until(reformGroup(operator, plan))
  await world.until(d.group.send('settled', { durable: true }))
  for (const name of 'fg') await world.spawn(name)
  await world.run(500)
  world.cutPower('e', 'f', 'g')
  await world.run(3_000)
  await expect(world.until(reformGroup(operator, plan))).rejects.toThrow('has changed meanwhile')
  expect(namesIn(d)).toEqual([...'defg'])
})

test('an operator without the secret of a closed group reaches nobody', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_SECRET_MISMATCH')
  const { world, d, operator } = await stranded({ secret })
  const { founder } = await world.until(planReform(operator))
  expect(await world.until((await world.operator()).instruct(founder, { action: 'reform' }))).toBeUndefined()
  expect(namesIn(d)).toHaveLength(5)
})
