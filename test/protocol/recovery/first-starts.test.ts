import { expect, test } from 'vitest'
import { isBlank } from '../../../src/protocol/membership/restart/restart-rules.js'
import type { AgreedView } from '../../../src/wire/view-codec.js'
import { SeatedWorld, votersIn } from '../../setup/logged-world.js'

/** a and b wait for a third server. */
async function halfStarted(seed = 1) {
  const world = new SeatedWorld({ seed })
  const joins = []
  for (const name of 'ab') {
    const join = world.spawn(name)
    // It never resolves if the test ends this process.
    join.catch(() => {})
    joins.push(join)
    await world.run(1_000)
  }
  return { world, joins }
}

test.each([1, 2, 3])(
  'a first start follows one that was given up, with a new disk at one server (%i)',
  { tags: 'slow' },
  async seed => {
    const { world } = await halfStarted(seed)
    for (const name of 'ab') world.crash(name)
    const [b] = await world.until(Promise.all([world.spawn('b'), world.replace('a'), world.spawn('c')]), 5_000)
    await world.write(b, 'one')
    expect(votersIn(b)).toEqual(['a', 'b', 'c'])
  },
)

test('a server that still waits for its first start does not insist on the lost disk of another', {
  tags: 'slow',
}, async () => {
  const { world, joins } = await halfStarted()
  world.crash('a')
  const [b] = await world.until(Promise.all([joins[1], world.replace('a'), world.spawn('c')]), 10_000)
  await world.write(b, 'one')
  expect(votersIn(b)).toEqual(['a', 'b', 'c'])
})

test('a blank log does not replace the group that the others have established without it', {
  tags: 'slow',
}, async () => {
  const { world, joins } = await halfStarted()
  world.crash('b')
  const [a] = await Promise.all([joins[0], world.spawn('c'), world.spawn('d')])
  await world.write(a, 'one')
  world.cutPower('a', 'c', 'd')
  // One at a time, so that a meets the group of b before it can restart its own.
  const returns = []
  for (const name of 'bacd') {
    returns.push(world.spawn(name))
    await world.run(2_000)
  }
  const members = await Promise.all(returns)
  await world.run(500)
  expect(members.map(({ texts }) => texts)).toEqual([['one'], ['one'], ['one'], ['one']])
})

test('a log is blank only without messages, and without an established view or a vote for one', () => {
  const [provisional, established] = [3, 0].map(expect => ({ expect }) as AgreedView)
  const log = { view: provisional, index: 0, vote: { ballot: 1, value: provisional } }
  const changes = [{}, { vote: null }, { index: 1 }, { view: established }, { vote: { ballot: 1, value: established } }]
  expect(changes.map(change => isBlank({ ...log, ...change }))).toEqual([true, true, false, false, false])
})
