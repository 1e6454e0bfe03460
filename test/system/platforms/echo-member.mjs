// The other member of the smoke test. It sends every message back, writes to a map, and keeps a lock until it dies.
import { join } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const group = await join('mixed', { ...JSON.parse(process.argv[2]), name: 'echo' })
group.on('message', ({ from, data }) => from.name !== 'echo' && group.send(data))
const notes = await ReplicatedMap.open(group, 'notes')
await lock(group, 'printer', async () => {
  await notes.set('greeting', { text: 'héllo', at: new Date(0), id: 2n ** 60n })
  console.log('ready')
  await new Promise(() => {})
})
