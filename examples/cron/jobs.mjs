/**
 * Runs each job on only one server. Start this file on all of them: node jobs.mjs
 */
import cron from 'node-cron'
import { join } from 'tutti'
import { runCoordinator } from 'tutti/run-once'

const group = await join('jobs', {
  servers: 3, // all servers and witnesses; a majority of them must run
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
const fail = () => setImmediate(process.exit, 1)
group.on('left', fail) // after a fatal error
group.on('view', ({ members }) => console.log(`servers: ${members.map(({ name }) => name).join(', ')}`))
group.on('error', error => console.error(error.message))

cron.setRunCoordinator(runCoordinator(group))

// Each distributed task needs a name, which is the same on all servers.
cron.schedule('* * * * * *', ({ date }) => console.log(`report of ${date.toISOString()}`), {
  name: 'report',
  distributed: true,
})

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await cron.shutdown() // waits for running jobs, up to five seconds
    await group.off('left', fail).leave()
  })
}
