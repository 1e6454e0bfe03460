import { text } from 'node:stream/consumers'
import type { Channel, Group, JoinOptions, SendOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { beforeEach, describe, expect, test } from 'vitest'
import { channelIdOf } from '../../src/wire/channel-id.js'
import { channelTag, RESERVED_CHANNELS } from '../../src/wire/channel-tags.js'
import { BYZANTINE, HERE, THERE, textsOn } from '../setup/namesakes.js'
import { membersOf, SMALL_NETWORK, World } from '../setup/world.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7, ...SMALL_NETWORK, packetBytes: 560 })
})

/** Members of one group. @param optionsOf  by name */
async function start(names: string, optionsOf: (name: string) => JoinOptions = () => ({})): Promise<Group[]> {
  const groups = await sim.until(Promise.all([...names].map(name => sim.spawn(name, optionsOf(name)))))
  await sim.untilOne(...names)
  return groups
}

const FORMS: Record<string, (name: string) => JoinOptions> = {
  'by default': () => ({ expect: 4 }),
  'with a secret': () => ({ expect: 4, secret: 'a secret that is long enough for a group' }),
  'with servers': () => ({ servers: 4 }),
  'with logs': () => ({ servers: 4, log: { dir: 'log' } }),
  'in a Byzantine group': BYZANTINE,
}
const WAYS: SendOptions[] = [{ order: 'fifo' }, { order: 'causal' }, { order: 'total' }, { order: 'total', safe: true }]
/** Some share a packet, and some fill several. */
const TEXTS = [1, 1, 300, 470, 5_000, 1].map((length, i) => `${i}`.repeat(length))

test('the two names of these tests have one tag, and different checks', () => {
  expect([HERE, THERE].map(channelIdOf)).toEqual([
    { tag: 0x222889a7, check: 0xff315d457a49 },
    { tag: 0x222889a7, check: 0xf3d01bf6dac7 },
  ])
})

describe('two channels with the same tag', () => {
  test.each(Object.keys(FORMS))('get only their own messages %s', async form => {
    const groups = await start('abcd', FORMS[form])
    const channels = groups.map((group, i) => group.channel(i < 2 ? HERE : THERE))
    const got = channels.map(textsOn)
    const senders = [channels[0], channels[2]]
    for (const way of WAYS) {
      const sends = senders.flatMap(each =>
        TEXTS.map(text => each.send(each.name + text, form.includes('Byzantine') ? {} : way)),
      )
      await sim.until(Promise.all(sends))
      await sim.run(50)
    }
    for (const channel of senders) expect(channel.offer(channel.name)).toBe(true)
    await sim.run(100)
    expect(got).toEqual(channels.map(({ name }) => [...WAYS.flatMap(() => TEXTS), ''].map(text => name + text)))
  })

  test('do not hold up the sender with messages for the other one', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const [here, there] = [a.channel(HERE), b.channel(THERE)]
    const got = textsOn(here)
    for (let i = 0; i < 200; i++) await sim.until(here.send('x'.repeat(1_000)))
    const other = textsOn(there)
    await sim.run(100)
    expect([got.length, other]).toEqual([200, []])
  })

  test('get only their own direct messages', async () => {
    const [a, b, c] = await start('abc')
    const got = [a.channel(HERE), b.channel(THERE), c.channel(HERE)].map(textsOn)
    await sim.until(Promise.all(TEXTS.flatMap(text => [...'abc'].map(to => a.channel(HERE).tell(to, text)))))
    await sim.run(100)
    expect(got).toEqual([TEXTS, [], TEXTS])
  })

  test.each(['by default', 'in a Byzantine group'])(
    'keep their waiting messages when one takes the place of the other %s',
    async form => {
      const [a, b, c] = await start('abcd', FORMS[form])
      const got = [b.channel(HERE), c.channel(THERE)].map(textsOn)
      while (a.offer('x'.repeat(20_000)));
      const sends = [HERE, THERE, HERE].map(name => {
        using channel = a.channel(name)
        return channel.send(name)
      })
      const own = textsOn(a.channel(THERE))
      await sim.until(Promise.all(sends))
      await sim.run(1_000)
      expect([...got, own]).toEqual([[HERE, HERE], [THERE], [THERE]])
    },
  )

  test('stay apart when a view change interrupts a message', async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    const got = [b.channel(HERE), c.channel(THERE)].map(textsOn)
    const long = 'x'.repeat(400_000)
    const { id } = a.view
    void sim.spawn('d')
    const here = a.channel(HERE).on('message', () => {})
    let count = 0
    for (; a.view.id === id; count++) await sim.until(here.send(long))
    await sim.run(200)
    expect(got.map(({ length }) => length)).toEqual([count, 0])
  })

  test('answer only their own requests', async () => {
    const [a, b, c] = await start('abc')
    for (const channel of [a.channel(HERE), b.channel(THERE), c.channel(HERE)])
      channel.on('request', request => request.reply(channel.name))
    b.on('request', request => request.reply('the group'))
    const ask = (on: Channel | Group, to: string, data: string) =>
      on.ask(to, data).then(
        reply => reply.text(),
        ({ code }) => code,
      )
    const here = a.channel(HERE)
    for (const data of ['short', 'x'.repeat(400_000)]) {
      const asked = [ask(here, 'a', data), ask(here, 'b', data), ask(a, 'b', data), ask(here, 'c', data)]
      expect(await sim.until(Promise.all(asked))).toEqual([HERE, 'ERR_TUTTI_NO_LISTENER', 'the group', HERE])
    }
    const waiting = Array.from({ length: 300 }, () => ask(here, 'b', ''))
    here.close()
    expect(await sim.until(ask(a.channel(THERE), 'b', ''))).toBe(THERE)
    expect(new Set(await sim.until(Promise.all(waiting)))).toEqual(new Set(['ERR_TUTTI_NO_LISTENER']))
  })

  test('answer only their own calls', async () => {
    const groups = await start('abcd')
    const channels = groups.map((group, i) => group.channel(i < 2 ? HERE : THERE))
    const ran: string[] = []
    const handlerOf =
      ({ self }: Channel) =>
      () =>
        `${ran.push(self.name)}`
    await sim.until(Promise.all(channels.map(each => each.answer(handlerOf(each)))))
    const answers = await sim.until(channels[0].call('who?', { answer: 'all' }))
    expect([answers.map(({ from }) => from.name).sort(), ran.sort()]).toEqual([[...'ab'], [...'ab']])
  })

  test('do not run a call for the one that has just been closed', async () => {
    const [a] = await start('a')
    const here = a.channel(HERE)
    await sim.until(here.answer(() => HERE))
    const called = here.call('who?', { electorateMin: 1 }).catch(({ message }) => message)
    here.close()
    await sim.until(a.channel(THERE).answer(() => THERE))
    expect(await sim.until(called)).toContain('no answer can get 1 of 1 votes')
  })

  test('can be in one chain of nested calls', async () => {
    const [a, b, c] = await start('abc')
    const proxy = (to: Channel) => async () => (await to.call('', { answer: 'first' })).text()
    await sim.until(a.channel(HERE).answer(proxy(a.channel('between'))))
    await sim.until(b.channel('between').answer(proxy(b.channel(THERE))))
    await sim.until(c.channel(THERE).answer(() => 'the end'))
    expect(await sim.until(proxy(a.channel(HERE))())).toBe('the end')
  })

  test('get only their own streams', async () => {
    const [a, b, c] = await start('abc')
    const got: Promise<string>[] = []
    for (const channel of [b.channel(THERE), c.channel(HERE)])
      channel.on('stream', stream => got.push(text(stream).then(read => `${channel.name} ${read}`)))
    const stream = a.channel(HERE).createWriteStream().end('a file')
    await sim.runUntil(() => stream.writableFinished)
    expect(await Promise.all(got)).toEqual([`${HERE} a file`])
    const states = Object.fromEntries(stream.receivers.map(({ member, state }) => [member.name, state]))
    expect(states).toEqual({ b: 'discarded', c: 'done' })
  })

  test('carry two buses that stay apart', async () => {
    const buses = (await start('abc')).map((group, i) => new TopicBus(group, i < 2 ? HERE : THERE))
    const got = buses.map(bus => {
      const topics: string[] = []
      bus.subscribe('>', { callback: ({ topic }) => void topics.push(topic) })
      return topics
    })
    await sim.run(500)
    await sim.until(buses[0].publish('plain', 1))
    await sim.until(buses[0].publish('retained', 1, { retain: true }))
    await sim.run(500)
    expect(got).toEqual([['plain', 'retained'], ['plain', 'retained'], []])
  })

  test('cannot be open at one member, until the first one is closed', async () => {
    const [a] = await start('a')
    const here = a.channel(HERE)
    expect(() => a.channel(THERE)).toThrow(`${HERE} and ${THERE} have the same hash`)
    here.close()
    expect(a.channel(THERE).name).toBe(THERE)
  })
})

test('a channel cannot have the tag of a reserved one, even if this member does not use that', async () => {
  const colliding = `room10486iHx room1006oLZz room1605CDZM room1043RozR room1189h1GQ room20626Vht room1262woWE
    room122380yI room1450rgmZ room1007IT3z room1569VYYK room1059rdi2 room1009Giyo room1383GSSy room15569hEc
    room1302HTXZ room1661fJLt`.split(/\s+/)
  const [a] = await start('a')
  expect(colliding.map(channelTag)).toEqual(RESERVED_CHANNELS.map(channelTag))
  for (const name of colliding) expect(() => a.channel(name)).toThrow('have the same hash')
})

test('the largest message of a channel passes through a Byzantine group, and a larger one is refused', {
  tags: 'slow',
}, async () => {
  const [a, b] = await start('abcd', name => ({ ...BYZANTINE(name), limits: { messageBytesMax: 1_048_576 } }))
  const got = textsOn(b.channel(HERE))
  const here = a.channel(HERE).on('message', () => {})
  const bytes = 1_048_576 - 22
  await expect(sim.until(here.send(new Uint8Array(bytes + 1)))).rejects.toMatchObject({
    code: 'ERR_TUTTI_MESSAGE_SIZE',
  })
  await sim.until(here.send(new Uint8Array(bytes)))
  await sim.run(500)
  expect(got.map(({ length }) => length)).toEqual([bytes])
})
