import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { FORMS, type FormName } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

allowWarnings('TUTTI_SLOW_READER', 'TUTTI_WAITING')

const SLOW_MEMBER = { slowMember: { afterMs: 3_000, then: 'exclude' } } as const
const FORMS_THAT_EXCLUDE = { default: SLOW_MEMBER, servers: SLOW_MEMBER, logs: {}, serve: {} }

/** a publishes ten numbers a second, which soon fill its window. c has the subscription under test. */
async function feed(form: FormName = 'logs', options: object = FORMS_THAT_EXCLUDE[form]) {
  const sim = new Site(FORMS[form], 1)
  const [a, , c] = await sim.open({ ...options, limits: { windowBytesMax: 16_384 } })
  // This bus accepts gaps. gaps.test.ts has the hung subscriptions of one that does not.
  const [publisher, bus] = [new TopicBus(a), new TopicBus(c).on('missed', () => {})]
  let next = 0
  /** Resolves with the number of calls that took over a second. */
  const publish = async (count: number) => {
    let stalls = 0
    for (let i = 0; i < count; i++, await sim.run(100)) {
      const fromMs = sim.nowMs
      await sim.until(publisher.publish('tick', { number: next++, padding: new Uint8Array(1_000) }))
      if (sim.nowMs - fromMs > 1_000) stalls++
    }
    return stalls
  }
  /** Its callback hangs on the first message until `release` is called. */
  const hang = () => {
    const got: unknown[] = []
    let release!: () => void
    const released = new Promise<void>(resolve => {
      release = resolve
    })
    const subscription = bus.subscribe('*', {
      highWaterMark: 5,
      missed: () => got.push('missed'),
      callback: ({ data, retained }) => released.then(() => got.push(retained ? `retained ${data}` : data.number)),
    })
    return { got, release, subscription }
  }
  return { sim, c, publisher, bus, publish, hang }
}

const upTo = (end: number, from = 0) => Array.from({ length: end - from }, (_, i) => from + i)

for (const form of Object.keys(FORMS_THAT_EXCLUDE) as FormName[])
  test(`a hung subscription stops the feed once, and then only itself (${form})`, { tags: 'slow' }, async () => {
    const { sim, c, publisher, bus, publish, hang } = await feed(form)
    const { got, release, subscription } = hang()
    const steady: number[] = []
    bus.subscribe('tick', { callback: ({ data }) => void steady.push(data.number) })
    await sim.run(200)
    expect(await publish(150)).toBe(1)
    expect(c.stats().exclusions).toBe(1)
    expect(steady.slice(-100)).toEqual(upTo(150, 50))
    expect(await warningsOf('TUTTI_MESSAGES_DROPPED')).toEqual([
      expect.stringContaining("the subscription '*' is full and is not being read"),
    ])

    await sim.until(publisher.publish('price', 7, { retain: true }))
    await sim.run(100)
    let misses = 0
    bus.on('missed', () => misses++)
    release()
    await sim.run(200)
    await publish(3)
    const kept = got.indexOf('missed')
    expect(got).toEqual([...upTo(kept), 'missed', 'retained 7', 150, 151, 152])
    expect(kept).toBeGreaterThan(5)
    expect(subscription.dropped).toBe(steady.length - 3 - kept + 1)
    expect(misses).toBe(1)
  })

test('a subscription that hangs again is set aside again', { tags: 'slow' }, async () => {
  const { sim, c, bus, publish } = await feed()
  const subscription = bus.subscribe('tick', { highWaterMark: 5 })
  await sim.run(200)
  await publish(60)
  await subscription.next()
  await publish(150)
  expect(c.stats().exclusions).toBe(2)
  expect(await warningsOf('TUTTI_MESSAGES_DROPPED')).toHaveLength(2)
})

test('nothing is dropped in a group that excludes nobody', { tags: 'slow' }, async () => {
  const { sim, publish, hang } = await feed('servers', {})
  const { got, release, subscription } = hang()
  void sim.sleep(20_000).then(release)
  await sim.run(200)
  await publish(60)
  expect([got, subscription.dropped]).toEqual([upTo(60), 0])
})

test.each([600, 750, 950])('a subscription that reads every %i ms skips nothing', { tags: 'slow' }, async ms => {
  const { sim, c, bus, publish } = await feed('servers')
  const subscription = bus.subscribe('tick', { highWaterMark: 20, callback: () => sim.sleep(ms) })
  await sim.run(200)
  await publish(200)
  expect(c.stats().exclusions).toBeGreaterThan(0)
  expect(subscription.dropped).toBe(0)
})

test('a full subscription skips nothing after an exclusion for another reason', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, c, publish, hang } = await feed()
  const { subscription } = hang()
  await sim.run(200)
  await publish(7)
  sim.pause('c', 5_000)
  await sim.run(7_000)
  await publish(3)
  expect([c.stats().exclusions, subscription.dropped]).toEqual([1, 0])
})
