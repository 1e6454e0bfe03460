/**
 * Polls a mailbox on one machine, and fails over to the next. Start this file on all of them: node mailbox.mjs
 */
import { join } from 'tutti'
import { leader } from 'tutti/leader'

const group = await join('mail', {
  servers: 3, // all servers and witnesses; a majority of them must run
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
group.on('left', () => setImmediate(process.exit, 1)) // after a fatal error; a signal ends the process before this
console.log(`${group.self.name} has joined`)

await leader(group, 'mailbox', ({ signal, token }) => {
  console.log(`this machine polls the mailbox, with the token ${token}`)
  const timer = setInterval(() => console.log('no new mail'), 10_000)
  signal.addEventListener('abort', () => {
    console.log('this machine has stopped')
    clearInterval(timer)
  })
})
