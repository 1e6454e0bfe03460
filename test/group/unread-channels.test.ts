import type { Channel, ChannelOptions, Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { listen, membersOf, newWorld, SMALL_WINDOW } from '../setup/world.js'
import { warningsOf } from '../warnings/warnings.js'

/** Messages of several windows. */
const COUNT = 300

let sim: Simulation
let a: Group
let log: string[]

beforeEach(async () => {
  sim = newWorld()
  ;[a] = await membersOf(sim, ['a'])
  log = listen(a)
  a.channel('news').on('message', () => {})
})

/** The channel at a second member. */
async function open(receive: boolean, options?: ChannelOptions): Promise<Channel> {
  const b = await sim.join('orders', { name: 'b', packetBytes: 512, limits: SMALL_WINDOW, receive })
  return b.channel('news', options)
}

function textsOf(channel: Channel, event: 'message' | 'told' = 'message'): string[] {
  const texts: string[] = []
  channel.on(event, (message: { text(): string }) => texts.push(message.text()))
  return texts
}

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padEnd(400))

/** Starts to send many windows of messages. */
function flood(send = (text: string) => a.channel('news').send(text)): { isDone: boolean } {
  const state = { isDone: false }
  void Promise.all(numbers(COUNT).map(send)).then(() => Object.assign(state, { isDone: true }))
  return state
}

async function expectNoHoldUp(state = flood()): Promise<void> {
  await sim.run(400)
  expect(state.isDone).toBe(true)
  expect(log.filter(line => line.startsWith('blocked'))).toEqual([])
}

describe.each([
  ['of a member with receive: false', false, undefined],
  ['with receive: false', true, { receive: false }],
])('a channel %s', (_, receive, options) => {
  let channel: Channel
  beforeEach(async () => {
    channel = await open(receive, options)
  })

  test.each([0, 2_000])(
    'holds no sender up while nobody reads it, %i ms after it was opened',
    { tags: 'slow' },
    async ms => {
      await sim.run(ms)
      await expectNoHoldUp()
    },
  )

  test('does not hold up its own member', () => expectNoHoldUp(flood(text => channel.send(text))))

  test('does not hold up a member that tells', { tags: 'slow' }, () =>
    expectNoHoldUp(flood(text => a.channel('news').tell('b', text))),
  )

  test('gives a listener all messages', { tags: 'slow' }, async () => {
    const texts = textsOf(channel)
    flood()
    await sim.run(2_000)
    flood()
    await sim.run(2_000)
    expect(texts).toEqual([...numbers(COUNT), ...numbers(COUNT)])
  })

  test('keeps the messages for a listener that is added shortly after', async () => {
    for (const text of numbers(5)) await a.channel('news').send(text)
    await a.channel('news').tell('b', 'psst')
    await sim.run(900)
    const [texts, told] = [textsOf(channel), textsOf(channel, 'told')]
    await sim.run(10)
    expect([texts, told]).toEqual([numbers(5), ['psst']])
  })

  test('gives a late listener the views, and the messages from then on', async () => {
    await a.channel('news').send('early')
    await sim.join('orders', { name: 'c', packetBytes: 512, voter: false })
    await sim.run(1_100)
    await a.channel('news').send('unheard')
    await sim.run(10)
    const lines = listen(channel as never)
    await a.channel('news').send('late')
    await sim.run(10)
    expect(lines).toEqual([`view ${a.view.id}: a b c`, 'a: late'])
  })

  test('with other listeners drops its messages without a warning', { tags: 'slow' }, async () => {
    const told = textsOf(channel, 'told')
    await a.channel('news').tell('b', 'before')
    await expectNoHoldUp()
    await a.channel('news').tell('b', 'after')
    await sim.run(2_000)
    await expectNoHoldUp()
    await new Promise(resolve => setImmediate(resolve))
    expect(told).toEqual(['before', 'after'])
    expect(await warningsOf('TUTTI_MESSAGES_DROPPED')).toEqual([])
  })

  test('discards again once its listener is removed', { tags: 'slow' }, async () => {
    textsOf(channel)
    await expectNoHoldUp()
    channel.removeAllListeners()
    await expectNoHoldUp()
  })

  test('makes senders wait for an iterator, and discards again after it has ended', { tags: 'slow' }, async () => {
    const iterator = channel[Symbol.asyncIterator]()
    const first = iterator.next()
    const state = flood()
    await sim.run(3_000)
    expect((await first).value.text()).toBe(numbers(1)[0])
    expect(state.isDone).toBe(false)
    await iterator.return?.()
    await sim.run(1_500)
    expect(state.isDone).toBe(true)
  })

  test('loses nothing between one iterator and the next', { tags: 'slow' }, async () => {
    const texts: string[] = []
    flood()
    const read = async () => {
      for await (const event of channel) if (event.type === 'message' && texts.push(event.text()) % 30 === 0) break
    }
    for (let i = 0; i < 10; i++) {
      await sim.until(read())
      await sim.run(600)
    }
    expect(texts).toEqual(numbers(COUNT))
  })
})

test.each([
  ['by default', true, undefined],
  ['with receive: true at a member with receive: false', false, { receive: true }],
])('a channel keeps its messages for a late listener %s', { tags: 'slow' }, async (_, receive, options) => {
  const channel = await open(receive, options)
  const state = flood()
  await sim.run(3_000)
  expect(state.isDone).toBe(false)
  const texts = textsOf(channel)
  await sim.run(1_000)
  expect(texts).toEqual(numbers(COUNT))
})

test('the options of a channel are checked, and cannot change while it is open', () => {
  const refusal = (text: string) =>
    expect.objectContaining({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(text) })
  expect(() => a.channel('feed', { recieve: false } as never)).toThrow(
    refusal('unknown option recieve (did you mean receive?); the known options are'),
  )
  expect(() => a.channel('feed', { receive: 'no' } as never)).toThrow(refusal('receive'))
  for (const options of [null, false]) expect(() => a.channel('feed', options as never)).toThrow(refusal('an object'))
  const feed = a.channel('feed', { receive: false })
  for (const options of [undefined, {}, { receive: undefined }, { receive: false }])
    expect(a.channel('feed', options)).toBe(feed)
  expect(() => a.channel('feed', { receive: true })).toThrow(refusal('the channel feed is open with receive: false'))
  feed.close()
  expect(a.channel('feed', { receive: true })).not.toBe(feed)
})
