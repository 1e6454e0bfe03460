import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { LoggedWorld } from '../../setup/logged-world.js'

test.each([64, 300, 16_384])(
  'a joiner receives a checkpoint and the largest messages with a limit of %d',
  { tags: 'slow' },
  async bytes => {
    const world = new LoggedWorld()
    const a = await world.spawn('a', { limits: { messageBytesMax: bytes } })
    for (let i = 0; i < 6; i++) {
      await world.confirm(a, `${i}`.repeat(bytes))
      if (i < 3) await world.until(a.group.checkpoint())
    }
    const [b] = await world.restart('b')
    expect([b.texts, a.errors]).toEqual([a.texts, []])
  },
)

test.each([6, 16_384])('a joiner receives a state that exceeds a limit of %d', async bytes => {
  const world = new LoggedWorld()
  const a = await world.spawn('a', { log: undefined, limits: { messageBytesMax: bytes } })
  a.texts.push('x'.repeat(5 * bytes))
  expect((await world.spawn('b', { log: undefined })).texts).toEqual(a.texts)
})

test.each([
  [1, undefined],
  [5, undefined],
  [1, { dir: 'log' }],
  [12, { dir: 'log' }],
])('join names a limit of %d that is too small for a transfer (log: %o)', async (bytes, log) => {
  const world = new LoggedWorld()
  await world.spawn('a', { log, limits: { messageBytesMax: bytes } })
  await expect(world.spawn('b', { log })).rejects.toThrow('limits.messageBytesMax')
})

test.each([300, 4_000, 70_000])('a joiner receives retained values that together exceed a limit of %d', async bytes => {
  const sim = new Simulation({ seed: 1 })
  const open = async name => new TopicBus(await sim.join('feed', { name, limits: { messageBytesMax: bytes } }))
  const first = await open('a')
  const topics = [...'12345'].map(line => `line.${line}`)
  for (const topic of topics) await sim.until(first.publish(topic, new Uint8Array(0.75 * bytes), { retain: true }))
  const received: string[] = []
  const joiner = await open('b')
  joiner.subscribe('line.*', { callback: ({ topic }) => void received.push(topic) })
  await sim.run(1_000)
  expect(received).toEqual(topics)
})
