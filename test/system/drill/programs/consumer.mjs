import { readFileSync } from 'node:fs'
import { record } from './journal.mjs'

/** The journal is the consumer's database: one line has a message and its cursor. */
function storedCursor() {
  const [name, starts] = process.env.DRILL_PROCESS.split('#')
  for (let nth = starts - 1; nth > 0; nth--) {
    const lines = readFileSync(`${name}#${nth}.stdout`, 'utf8').split('\n').slice(0, -1)
    const last = lines.map(line => JSON.parse(line)).findLast(({ type }) => type === 'consume')
    if (last !== undefined) return last.cursor
  }
}

/** Resumes where the member's earlier processes stopped. An error of the subscription ends the process. */
export async function consume(bus) {
  const from = storedCursor() ?? 'start'
  // With so little room for live messages, a consumer that is briefly late returns to the log.
  const subscription = bus.subscribe('events.*', { from, highWaterMark: 2 })
  record('subscribe', { from })
  for await (const { data, cursor } of subscription) record('consume', { id: data, cursor })
}
