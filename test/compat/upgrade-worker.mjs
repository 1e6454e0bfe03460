// A worker of rolling-upgrade.test.ts. It uses the build of tutti in its working directory, and works in rounds until
// it is told to 'rest', to 'read' the map, or to 'leave'.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const require = createRequire(resolve('package.json'))
const { join } = require('tutti')
const { lock } = require('tutti/lock')
const { ReplicatedMap } = require('tutti/map')
const { runOnce } = require('tutti/run-once')

let command = 'work'
process.on('message', next => {
  command = next
})
process.on('disconnect', () => process.exit())

const options = JSON.parse(process.argv[2])
/** The servers of a client have logs. */
const durable = 'log' in options || options.voter === false
const group = await join('rolling-upgrade', options)
group.on('message', message => process.send({ message: [message.index, message.text().trim()] }))
for (const event of ['error', 'excluded', 'lost']) {
  group.on(event, detail => {
    console.error(options.name, event, detail)
    process.exit(1)
  })
}
const map = await ReplicatedMap.open(group, 'map')

for (let number = 1; command === 'work'; number++) {
  const id = `${group.self.incarnation} ${number}`
  await group.send(id.padEnd(number % 3 ? 0 : 5_000), { order: 'total', safe: true, durable })
  const value = { at: new Date(5), bytes: Buffer.from(id), set: new Set([1n]), map: new Map([[1, id]]) }
  await map.set(id, value)
  const held = await lock(group, 'counter', async ({ token }) => {
    const count = (map.get('counter') ?? 0) + 1
    await sleep(3)
    await map.set('counter', count)
    return { count, token }
  })
  const hasWon = await runOnce(group, `round ${number}`)
  const voters = group.view.members.filter(({ voter }) => voter).map(({ incarnation }) => incarnation)
  process.send({ round: { id, number, value, ...held, hasWon, voters } })
  await sleep(30)
}
process.send({ isIdle: true })

while (command === 'rest') await once(process, 'message')
// Once this change is applied, all earlier ones are.
await map.delete('nothing')
const end = { entries: new Map(map), lineage: group.view.lineage }
await new Promise(resolve => process.send({ end }, resolve))

while (command !== 'leave') await once(process, 'message')
await group.leave()
process.exit()
