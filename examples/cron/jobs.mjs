/**
 * Runs each job in only one process. Start this file three times: node jobs.mjs
 *
 * On several machines, set TUTTI_SECRET to the same secret on each. `tutti key --secret` creates one.
 */
import cron from 'node-cron'
import { join } from 'tutti'
import { runCoordinator } from 'tutti/run-once'

const group = await join('jobs', {
  servers: 3, // the number of members that vote; all must start, and then one may fail
  secret: process.env.TUTTI_SECRET, // without a secret, the group stays on this machine
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
group.on('view', ({ members }) => console.log(`servers: ${members.map(({ name }) => name).join(', ')}`))
group.on('error', error => console.error(error.message))

cron.setRunCoordinator(runCoordinator(group))

// Each distributed task needs a name, which must be the same in all processes.
cron.schedule('* * * * * *', ({ date }) => console.log(`report of ${date.toISOString()}`), {
  name: 'report',
  distributed: true,
})

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await cron.shutdown() // waits for running jobs, up to five seconds
    await group.leave()
  })
}
