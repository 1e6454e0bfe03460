import type { Group } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** Direct messages between members whose incarnations or lineages end. */

let sim: ReturnType<typeof newWorld>
beforeEach(() => {
  sim = newWorld()
})

const directIn = (log: readonly string[]): string[] => log.filter(line => line.includes(' to me: '))

const outcomeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'sent',
    ({ code }) => code,
  )

/** Cuts a member off until the others have excluded it, and waits until it has rejoined. */
async function excludeAndRejoin(member: Group, others: readonly Group[]): Promise<void> {
  const { incarnation } = member.self
  const size = others[0].view.members.length
  const names = others.map(({ self }) => self.name)
  sim.partition(names, [member.self.name])
  await sim.runUntil(() => others.every(({ view }) => view.members.length === size - 1))
  sim.heal()
  const isBack = (group: Group) => group.view.members.length === size
  await sim.runUntil(() => member.self.incarnation !== incarnation && [member, ...others].every(isBack))
  await sim.run(500)
}

test('two members that meet again in another lineage receive each other’s direct messages', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const [, , c, d] = await membersOf(sim, ['a', 'b', 'c', 'd'])
  const [logOfC, logOfD] = [c, d].map(listen)
  await c.tell('d', 'one')
  await d.tell('c', 'uno')
  await sim.run(100)
  for (const name of ['a', 'b']) sim.crash(name, { isSilent: true })
  await sim.run(3_000)
  c.reform()
  await sim.runUntil(() => d.view.lineage === c.view.lineage && d.view.members.length === 2)
  await sim.run(500)
  await c.tell('d', 'two')
  await d.tell('c', 'dos')
  await sim.run(1_000)
  expect(directIn(logOfC)).toEqual(['d to me: uno', 'd to me: dos'])
  expect(directIn(logOfD)).toEqual(['c to me: one', 'c to me: two'])
})

test.each([[['a']], [['a', 'b']]])('a member receives its messages to itself before it leaves: %j', async names => {
  const [a] = await membersOf(sim, names)
  const log = listen(a)
  const outcomes = Array.from({ length: 200 }, (_, i) => outcomeOf(a.tell('a', `${i}`.padEnd(1_000))))
  await sim.until(a.leave())
  expect(await sim.until(Promise.all(outcomes))).toEqual(outcomes.map(() => 'sent'))
  expect(directIn(log)).toHaveLength(200)
  expect(log.at(-1)).toBe('left')
})

test('a direct message to an earlier incarnation does not reach the present one of the same name', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const before = { ...b.self, incarnation: '0123456789abcdef' }
  await expect(a.tell(before, 'you')).rejects.toMatchObject({
    code: 'ERR_TUTTI_NOT_MEMBER',
    message: expect.stringContaining('b of incarnation 0123456789abcdef'),
  })
})

describe('an excluded member', () => {
  test('receives the outcome of each direct message: sent but not acknowledged, sent in part, and waiting', async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    const [logOfB, logOfC] = [b, c].map(listen)
    sim.partition(['a', 'b'], ['c'])
    const small = outcomeOf(c.tell('b', 'small'))
    const large = outcomeOf(c.tell('b', new Uint8Array(500_000)))
    const behind = outcomeOf(c.tell('b', 'behind'))
    await sim.runUntil(() => a.view.members.length === 2)
    sim.heal()
    await sim.runUntil(() => logOfC.includes('excluded') && c.view.members.length === 3)
    await sim.run(500)
    const later = outcomeOf(c.tell('b', 'later'))
    await sim.run(2_000)
    expect(await sim.until(Promise.all([small, large, behind, later]))).toEqual([
      'sent',
      'ERR_TUTTI_FATE_UNKNOWN',
      'sent',
      'sent',
    ])
    expect(logOfC.filter(line => line.startsWith('lost'))).toEqual(['lost ERR_TUTTI_FATE_UNKNOWN'])
    expect(directIn(logOfB)).toEqual(['c to me: behind', 'c to me: later'])
  })

  test('reads messages to its earlier incarnation, and then those to the new one', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    for (const group of [a, b]) listen(group)
    const iterator = c[Symbol.asyncIterator]()
    await a.tell('c', 'old')
    await sim.run(20)
    await excludeAndRejoin(c, [a, b])
    await a.tell('c', 'new')
    await sim.run(200)
    const log: string[] = []
    const reading = async () => {
      for await (const event of { [Symbol.asyncIterator]: () => iterator })
        if (event.type === 'told') log.push(event.text())
    }
    reading()
    await sim.run(100)
    expect(log).toEqual(['old', 'new'])
    // Many more windows, in a stream with the same packet numbers as the earlier one.
    const telling = (async () => {
      for (let i = 0; i < 2_000; i++) await a.tell('c', 'x'.repeat(400))
    })()
    await sim.until(telling)
    await sim.run(200)
    expect(log).toHaveLength(2_002)
  })

  test('does not open the window of its new incarnation by reading messages to the earlier one', {
    tags: 'slow',
  }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    for (const group of [a, b]) listen(group)
    const iterator = c[Symbol.asyncIterator]()
    const old = 500
    for (let i = 0; i < old; i++) await sim.until(a.tell('c', 'x'.repeat(400)))
    await sim.run(100)
    await excludeAndRejoin(c, [a, b])
    let sent = 0
    const sends = Array.from({ length: 2_000 }, () => a.tell('c', 'x'.repeat(400)).then(() => sent++))
    await sim.run(200)
    const windowMessages = sent
    expect(windowMessages).toBeLessThan(2_000)
    const read = async (messages: number) => {
      while (messages > 0) if ((await iterator.next()).value.type === 'told') messages--
    }
    await read(old)
    await sim.run(200)
    expect(sent).toBe(windowMessages)
    const reading = read(2_000)
    await sim.until(Promise.all(sends))
    await sim.until(reading)
  })
})
