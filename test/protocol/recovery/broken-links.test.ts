import { beforeEach, expect, test } from 'vitest'
import { namesIn, SeatedWorld } from '../../setup/logged-world.js'

let world: SeatedWorld
beforeEach(() => {
  world = new SeatedWorld()
})

/** Breaks those links, each given by its sender and its receiver, and waits until c is excluded. */
async function withoutC(links: readonly string[], options = {}) {
  const [a, b, c] = await world.found(['a', 'b', 'c'], options)
  for (const [from, to] of links) world.cut(from, to)
  await world.runUntil(() => a.group.view.members.length === 2, 3_000)
  return { a, b, c }
}

test.each([[['bc', 'cb']], [['bc']], [['cb']]])(
  'a member stays out while its link is broken, says which one, and returns once it works: %j',
  { tags: 'slow' },
  async links => {
    const { a, c } = await withoutC(links)
    const { id } = a.group.view
    const sent = c.group.send('late').catch(() => {})
    await world.run(10_000)
    expect([a.group.view.id, namesIn(a)]).toEqual([id, ['a', 'b']])
    expect(world.waits.c).toMatchObject({
      reason: 'network',
      members: ['b'],
      remedy: expect.stringMatching(/link/),
    })
    world.heal()
    await world.runUntil(() => a.group.view.members.length === 3, 1_000)
    await world.until(sent)
  },
)

test('it returns when the other end has been replaced', { tags: 'slow' }, async () => {
  const { a, b } = await withoutC(['bc', 'cb'])
  await world.spawn('d')
  await world.until(b.group.leave())
  await world.run(1_000)
  expect(namesIn(a)).toEqual(['a', 'c', 'd'])
})

test('it returns at once to a group that lacks voters without it', async () => {
  const { a } = await withoutC(['bc', 'cb'], { quorumMin: 3 })
  await world.runUntil(() => a.group.view.members.length === 3, 1_000)
  expect(namesIn(a)).toEqual(['a', 'b', 'c'])
})

test.each(['ba', 'ca', 'ab', 'ac'])(
  'a link of the coordinator that breaks during a view change stalls it for about two seconds: %j',
  { tags: 'slow' },
  async ([from, to]) => {
    const [a] = await world.found()
    world.onStep('prepare', () => world.cut(from, to))
    void world.spawn('d')
    await world.run(2_600)
    expect(namesIn(a)).toEqual(['a', [from, to].includes('c') ? 'b' : 'c', 'd'])
  },
)
