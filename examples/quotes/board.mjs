/** Prints the quotes that match a pattern, at most five a second: node board.mjs 'quotes.*' */
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const group = await join('market', { leaveOn: ['SIGINT', 'SIGTERM'] })
const bus = new TopicBus(group)
const quotes = bus.subscribe(process.argv[2] ?? 'quotes.*', { overflow: 'latest', highWaterMark: 1 })

for await (const { topic, data, from, retained } of quotes) {
  console.log(topic, data.price.toFixed(2), retained ? '(retained)' : `from ${from.name}, ${quotes.dropped} skipped`)
  await delay(200)
}
