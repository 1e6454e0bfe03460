/** Asks for the prices of one to four fruits: node customer.mjs pear */
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

// A short-lived process should not vote.
const group = await join('shop', { voter: false })
const bus = new TopicBus(group)

try {
  for (const count of [1, 2, 3, 4]) {
    const { cents, worker } = await bus.request(`price.${process.argv[2]}`, count)
    console.log(`${count} for ${cents} cents, says ${worker}`)
  }
} finally {
  await group.leave()
}
