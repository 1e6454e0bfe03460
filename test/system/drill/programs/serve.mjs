// The installed `tutti serve` with its defaults. Its only task is to pass its health check.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as delay } from 'node:timers/promises'
import { note, record, watch } from './journal.mjs'
import { repeat } from './tasks.mjs'

const [name, peers] = process.argv.splice(2)
process.argv.push('serve', 'orders', '--name', name, '--peers', peers, '--secret-file', 'secret', '--http', '7476')
process.stdout.write = line => note(line.trim())

subscribe('tutti:view', function attach({ group }) {
  unsubscribe('tutti:view', attach)
  // The record must begin when `join` has resolved, which is when the command adds this listener.
  group.on('newListener', event => event === 'reset' && watch(group, { witness: true }))
  group.on('left', () => setTimeout(process.exit, 100)) // the health checks would keep the process alive
  process.on('SIGUSR2', () => trim(group))
  repeat('health check', 250, async (signal, sinceMs) => {
    const response = await fetch('http://127.0.0.1:7476/healthz', { signal })
    if ((await response.text()) === 'ok\n') record('done', { task: 'health check', sinceMs })
  })
})

/** Left to itself, a server would trim its log only after tens of megabytes. The log keeps two checkpoints. */
async function trim(group) {
  for (let i = 0; i < 3; i++) await delay(300).then(() => group.checkpoint())
  record('trimmed')
}

await import('./node_modules/.bin/tutti')
