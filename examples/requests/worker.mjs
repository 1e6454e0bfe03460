/** Answers requests for prices. Start any number of workers: node worker.mjs NAME */
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const CENTS = new Map([
  ['price.apple', 25],
  ['price.pear', 30],
])

const name = process.argv[2]
const bus = new TopicBus(await join('shop', { name, leaveOn: ['SIGINT', 'SIGTERM'] }))

bus.respond('price.*', (count, { topic }) => {
  if (!CENTS.has(topic)) throw new Error('we do not sell that')
  return { cents: count * CENTS.get(topic), worker: name }
})
console.log(`${name} is ready`)
