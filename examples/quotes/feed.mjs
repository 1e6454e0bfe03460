/** Publishes a price for each symbol ten times a second: node feed.mjs acme globex */
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const group = await join('market', { leaveOn: ['SIGINT', 'SIGTERM'] })
const bus = new TopicBus(group)
// If a failure interrupts a quote, the next one makes up for it.
const options = { retain: true, lost: () => {} }
const prices = new Map(process.argv.slice(2).map(symbol => [symbol, 100]))

for (;;) {
  for (const [symbol, last] of prices) {
    const price = last * (1 + (Math.random() - 0.5) / 100)
    prices.set(symbol, price)
    if (!group.signal.aborted) await bus.publish(`quotes.${symbol}`, { price, at: new Date() }, options)
  }
  await delay(100)
}
