import { openGroup } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../src/sim/random.js'
import { World } from '../../setup/world.js'

const SAFE = { order: 'total', safe: true } as const
/** Its snapshot takes many turns. */
const LARGE = {
  initial: () => Array(60_000).fill(0),
  apply(counts) {
    counts[0]++
    counts[counts.length - 1]++
  },
}

/** Events are named `feature number`. */
interface History {
  /** By member: the events in the order in which it has seen them. */
  readonly seen: Record<string, string[]>
  /** By event: one that was confirmed before it began. */
  readonly causes: Map<string, string | undefined>
}

/** Listeners run at an event's place in the order. Subscribers and holders of locks run then or later. */
const isExact = (event: string) => !/^(topic|grant)/.test(event)

function* violationsOf({ seen, causes }: History) {
  const [[first, reference]] = Object.entries(seen)
  for (const [name, events] of Object.entries(seen)) {
    if (`${events.filter(isExact)}` !== `${reference.filter(isExact)}`) yield `${name} has another order than ${first}`
    for (const [event, cause] of causes) {
      const at = events.indexOf(event)
      if (at < 0 && !event.startsWith('grant')) yield `${name} lacks ${event}`
      if (at >= 0 && cause && !events.slice(0, at).includes(cause)) yield `${name} sees ${event} before ${cause}`
    }
  }
}

test.each([
  ['b has another order than a', ['map 1', 'call 2'], ['call 2', 'map 1'], []],
  ['b sees topic 2 before machine 1', ['machine 1', 'topic 2'], ['topic 2', 'machine 1'], [['topic 2', 'machine 1']]],
  ['b sees grant 2 before machine 1', ['machine 1'], ['grant 2', 'machine 1'], [['grant 2', 'machine 1']]],
  ['b lacks topic 1', ['topic 1'], [], [['topic 1', undefined]]],
])('the checker finds that %s', (violation, a, b, causes) => {
  expect([...violationsOf({ seen: { a, b }, causes: new Map(causes) })]).toEqual([violation])
})

/** Opens every feature. Returns the means of causing an event in each. */
async function featuresOf(group, seen: string[]) {
  const machine = await group.replicate('large', LARGE)
  const map = await ReplicatedMap.open(group, 'map')
  const bus = new TopicBus(group)
  machine.on('change', event => seen.push(event))
  map.on('change', event => seen.push(event))
  group.on('message', message => seen.push(message.text()))
  void (async () => {
    for await (const { data } of bus.subscribe('news')) seen.push(data)
  })()
  await group.answer(request => {
    seen.push(request.text())
    return 'seen'
  })
  return {
    machine: event => machine.send(event),
    map: event => map.set(event, 0),
    message: event => group.send(event, SAFE),
    topic: event => bus.publish('news', event, SAFE),
    call: event => group.call(event),
  }
}

/** Three members use all features, while joiners, digests and checkpoints take snapshots. */
async function play(seed: number, options): Promise<void> {
  const world = new World({ seed }, options)
  const random = new SeededRandom(seed)
  const history: History = { seen: { a: [], b: [], c: [] }, causes: new Map() }
  const groups = await world.until(
    Promise.all([...'abc'].map(name => world.start('orders', world.optionsOf(name), openGroup))),
  )
  const features = await world.until(Promise.all(groups.map(group => featuresOf(group, history.seen[group.self.name]))))
  await world.run(500)
  let confirmed: string | undefined
  let isOver = false
  function begin(feature: string, cause = confirmed): string {
    const event = `${feature} ${history.causes.size}`
    history.causes.set(event, cause)
    return event
  }
  async function use(rank: number): Promise<void> {
    while (!isOver) {
      const feature = random.pick(Object.keys(features[rank]))
      const event = begin(feature)
      await features[rank][feature](event)
      if (isExact(event)) confirmed = event
    }
  }
  let lastInLock = ''
  async function takeTurns(rank: number): Promise<void> {
    while (!isOver)
      await lock(groups[rank], 'turn', () => {
        history.seen['abc'[rank]].push(begin('grant', lastInLock))
        lastInLock = begin('machine')
        return features[rank].machine(lastInLock)
      })
  }
  async function takeSnapshots(): Promise<void> {
    const joiner = await world.start('orders', world.optionsOf('d'), openGroup)
    joiner.on('message', () => {})
    const checkpoint = () => options.log && random.pick(groups).checkpoint({ data: '', index: 0 })
    const [{ state }] = await Promise.all([joiner.replicate('large', LARGE), checkpoint()])
    expect(state[0]).toBe(state.at(-1))
    await Promise.all([joiner.leave(), groups[1].internals.verifyStates(), checkpoint()])
    isOver = true
  }
  await world.until(
    Promise.all([takeSnapshots(), ...[0, 1, 2].flatMap(rank => [use(rank), use(rank), takeTurns(rank)])]),
  )
  await world.run(500)
  expect([...violationsOf(history)].slice(0, 3)).toEqual([])
  expect(new Set(history.seen.b.map(event => event.split(' ')[0])).size).toBe(6)
}

describe.each([
  ['without logs', { expect: 3 }],
  ['with logs', { servers: 3, log: { dir: 'log' }, confirm: 'majority' }],
])('%s, all members see all features in one order', (_, options) => {
  test.each([1, 2, 3])('seed %i', { tags: 'slow' }, seed => play(seed, options))
})
