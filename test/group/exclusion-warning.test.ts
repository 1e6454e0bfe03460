import type { Group, JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { exclusionText } from '../../src/group/advice/exclusion-warning.js'
import { Simulation } from '../setup/any-hosts.js'
import { Feed } from '../setup/traffic.js'
import { warningsOf } from '../warnings/warnings.js'

/** a and b with logs, and c with these options. `texts` has the messages that c receives. */
async function trio(own: JoinOptions = {}, servers = 3) {
  const sim = new Simulation({ seed: 1 })
  const common = { servers, log: { dir: 'log' }, confirm: 'majority', waiting() {} } as const
  const start = async (name: string, options: JoinOptions = {}) =>
    (await sim.join('orders', { name, ...common, ...options })).on('message', () => {})
  const [a, b, c] = await Promise.all([start('a'), start('b'), start('c', own)])
  await sim.runUntil(() => a.view.members.length === 3)
  const texts: string[] = []
  c.on('message', message => texts.push(message.text()))

  /** Cuts c off, lets it act, and lets it return once the others have gone on without it. */
  async function excludeC(act: (c: Group) => unknown = () => {}): Promise<void> {
    sim.partition(['c'])
    act(c)
    await sim.runUntil(() => a.view.members.length === 2)
    await sim.until(a.send('meanwhile'))
    sim.heal()
    await sim.runUntil(() => c.stats().exclusions === 1 && c.view.members.length === 3)
    await sim.run(500)
  }
  return { sim, start, a, b, c, texts, excludeC }
}

test('a client with a subscription hears that it catches up', async () => {
  const { c, excludeC } = await trio({ voter: false, log: undefined }, 2)
  new TopicBus(c).subscribe('gold')
  await excludeC()
  expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([
    expect.stringMatching(/Subscriptions to topics catch up from the logs, .+ missed other messages/),
  ])
})

describe('a member with a log', () => {
  test('does not warn after the two other servers have restarted', async () => {
    const { sim, start, a, b, c, texts } = await trio()
    await sim.until(a.send('before'))
    await sim.until(Promise.all([a.leave(), b.leave()]))
    await sim.run(500)
    const [again] = await Promise.all([start('a'), start('b')])
    await sim.until(again.send('after'))
    await sim.run(1_000)
    expect([c.stats().exclusions, texts]).toEqual([1, ['before', 'after']])
    expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([])
  })

  test('does not warn of messages that it replays, of a send that rejects, or of a closed channel', async () => {
    const { c, texts, excludeC } = await trio()
    c.channel('news').close()
    const codes: string[] = []
    await excludeC(() => c.send('own').catch(({ code }) => codes.push(code)))
    expect([texts, codes]).toEqual([['meanwhile'], [expect.stringMatching(/EXCLUDED|FATE_UNKNOWN/)]])
    expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([])
  })

  test('names the channels and topics whose messages it may have missed', async () => {
    const { c, excludeC } = await trio()
    c.channel('news').on('message', () => {})
    new TopicBus(c, 'quotes').subscribe('gold', () => {})
    await excludeC()
    expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([
      expect.stringContaining(
        "It catches up on the group's messages from the log. " +
          'Subscriptions to topics catch up from the logs, unless they accept gaps. ' +
          'Other readers may have missed messages on news and quotes. Check',
      ),
    ])
  })

  test.each([
    ['offer', (c: Group) => c.offer('own')],
    ['tell', (c: Group) => c.tell('a', 'own')],
  ])('warns that the message of %s may be lost, but only at the next exclusion', async (_, send) => {
    const { sim, c, excludeC } = await trio()
    await excludeC(send)
    sim.pause('c', 6_000)
    await sim.runUntil(() => c.stats().exclusions === 2)
    expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([
      expect.stringContaining('from the log. The last messages that it sent with `offer` or `tell` may be lost. Check'),
    ])
  })

  test('tells its logger why it was excluded, and that it catches up', async () => {
    const lines: unknown[] = []
    const { excludeC } = await trio({ logger: { info() {}, warn: (_: unknown, text?: string) => lines.push(text) } })
    await excludeC()
    expect(lines).toContainEqual(
      expect.stringMatching(/excluded \(silent\), because .* heard nothing .* It catches up/),
    )
  })

  test('that reads too slowly is told that it catches up, not that it has missed messages', async () => {
    const { sim, a, c } = await trio({ limits: { windowBytesMax: 65_536 } })
    c.removeAllListeners('message')
    void c[Symbol.asyncIterator]().next()
    const feed = new Feed(a)
    await sim.runUntil(() => c.stats().exclusions > 0, 20_000)
    await sim.until(feed.stop())
    expect(await warningsOf('TUTTI_SLOW_READER')).toEqual([
      expect.stringMatching(/too slowly\. It rejoins by itself\. It catches up .* from the log\. Read faster/),
    ])
  })
})

test('a member without a log warns in a group with logs, because it has missed messages', async () => {
  const { texts, excludeC } = await trio({ log: undefined, voter: false }, 2)
  await excludeC()
  expect(texts).toEqual([])
  expect(await warningsOf('TUTTI_EXCLUDED')).toEqual([expect.stringContaining('It may have missed messages, and')])
})

test('a server whose host was suspended under writes is told that it was paused, not that it reads slowly', async () => {
  const { sim, a, b, c } = await trio()
  const [senior, , junior] = a.view.members.map(({ name }) => ({ a, b, c })[name]!)
  const reasons: string[] = []
  junior.on('excluded', (_, reason) => reasons.push(reason))
  const counters = await sim.until(ReplicatedMap.open(senior, 'counters'))
  sim.at(sim.nowMs + 300, () => sim.suspend(junior.self.name, 5_000))
  for (let i = 0; i < 30; i++) await sim.until(counters.increment('orders').then(() => sim.sleep(20)))
  await sim.run(6_000)
  expect(reasons).toEqual(['paused'])
})

test('a Byzantine member that skips to a checkpoint is told that it catches up', () => {
  expect(exclusionText('slow', 'checkpoint')).toMatch(
    /by itself\. It catches up from the group's latest checkpoint\. Read/,
  )
})
