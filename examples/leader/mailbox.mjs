/**
 * Polls a mailbox on one machine, and fails over to the next. Start this file on all of them: node mailbox.mjs
 */
import { join } from 'tutti'
import { leader } from 'tutti/leader'

const group = await join('mail', {
  expect: 2,
  quorumMin: 2, // a majority of all servers and witnesses: 2 of 3, 3 of 4 or 5
  leaveOn: ['SIGINT', 'SIGTERM'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
console.log(`${group.self.name} has joined`)

await leader(group, 'mailbox', ({ signal, token }) => {
  console.log(`this machine polls the mailbox, with the token ${token}`)
  const timer = setInterval(() => console.log('no new mail'), 10_000)
  signal.addEventListener('abort', () => {
    console.log('this machine has stopped')
    clearInterval(timer)
  })
})
