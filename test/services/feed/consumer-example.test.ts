// Runs examples/consumer/consumer.mjs, which the guides quote, on a simulated network and clock.

import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { FeedWorld } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

const SOURCE = readFileSync(new URL('../../../examples/consumer/consumer.mjs', import.meta.url), 'utf8')
const AsyncFunction = (async () => {}).constructor

/** Starts the example, and returns its timers and the error that has ended it. */
function start(world, db, name, source = SOURCE) {
  const consumer = { timers: new Set(), error: undefined }
  const scope = {
    DatabaseSync: new Proxy(DatabaseSync, { construct: () => db }),
    TopicBus,
    join: (_group, { voter }) => world.spawn(name, { voter }),
    setInterval(tick) {
      consumer.timers.add(tick)
      return { [Symbol.dispose]: () => consumer.timers.delete(tick) }
    },
    console: { log() {} },
  }
  const run = new AsyncFunction(...Object.keys(scope), source.replaceAll(/^import .*/gm, ''))
  run(...Object.values(scope)).catch(error => {
    consumer.error = error
  })
  return consumer
}

const ordersIn = db =>
  db
    .prepare("SELECT data ->> 'n' AS n FROM orders")
    .all()
    .map(({ n }) => n)

const order = world => world.publish(1, { topic: 'orders.new', bytes: 0 })

test('the consumer restarts after its topic was quiet for longer than the retention', { tags: 'slow' }, async () => {
  const world = await new FeedWorld({ keepMs: '1s', checkpointBytes: 4_000 }).begin('a')
  using db = new DatabaseSync(':memory:')
  const first = start(world, db, 'x')
  await order(world)
  await world.publish(30)
  await world.run(3_000)
  await world.publish(30)
  for (const tick of first.timers) tick()
  world.crash('x')
  await order(world)
  const second = start(world, db, 'y')
  await world.runUntil(() => second.error !== undefined || ordersIn(db).length > 1)
  expect([second.error, ordersIn(db)]).toEqual([undefined, [1, 62]])
})

test('the consumer does not store the cursor of an order that it is still handling', async () => {
  const world = await new FeedWorld().begin('a')
  using db = new DatabaseSync(':memory:')
  const first = start(world, db, 'x', SOURCE.replace("db.exec('BEGIN')", 'await new Promise(() => {});$&'))
  await order(world)
  await world.run(1_000)
  expect([first.timers.size, ordersIn(db)]).toEqual([1, []])
  for (const tick of first.timers) tick()
  world.crash('x')
  start(world, db, 'y')
  await world.runUntil(() => ordersIn(db).length > 0)
  expect(ordersIn(db)).toEqual([1])
})
