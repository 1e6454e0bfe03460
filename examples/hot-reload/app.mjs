import { join } from 'tutti'
import { leader } from 'tutti/leader'
import { ReplicatedMap } from 'tutti/map'
import { keep, untilReload } from './reload.mjs'

const VERSION = 'first' // change this while the server runs

// One member and one copy of each state, however often this module is loaded.
const group = await keep('group', () => join('shop', { leaveOn: ['SIGINT', 'SIGTERM'] }))
const counts = await keep('counts', () => ReplicatedMap.open(group, 'counts'))

// Listeners and leaders would keep running the old code, so this signal stops them at the next reload.
const signal = untilReload('app')
const print = message => console.log(`${VERSION} version received ${message.text()}`)
group.on('message', print)
signal.addEventListener('abort', () => group.off('message', print))
leader(group, 'reports', () => console.log(`${VERSION} version leads`), { signal }).catch(console.error)

export async function handle(request, response) {
  const visits = await counts.update('visits', (count = 0) => count + 1)
  await group.send(request.url)
  response.end(`${JSON.stringify({ version: VERSION, visits, members: group.view.members.length })}\n`)
}
