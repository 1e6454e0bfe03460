/**
 * Polls a mailbox at one worker, and fails over to the next. Start three workers, each with: node mailbox.mjs NAME
 */
import { join } from 'tutti'
import { leader } from 'tutti/leader'

const group = await join('mail', {
  name: process.argv[2],
  servers: 3, // the number of members that vote; all must start, and then one may fail
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
console.log(`${group.self.name} has joined`)

await leader(group, 'mailbox', ({ signal, token }) => {
  console.log(`this worker polls the mailbox, with the token ${token}`)
  const timer = setInterval(() => console.log('no new mail'), 10_000)
  signal.addEventListener('abort', () => {
    console.log('this worker has stopped')
    clearInterval(timer)
  })
})
