/**
 * A server for deployment.ts, with the group's name and the options of `join` as arguments. It writes new keys to a
 * map without end, and reports each confirmed one to its parent.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const group = await join(process.argv[2], JSON.parse(process.argv[3]))
const map = await ReplicatedMap.open(group, 'writes')
let isLeaving = false

const commands = {
  keys: () => map.sync().then(() => [...map.keys()]),
  ranks: () => group.view.members.map(({ name }) => name),
  members: () => group.view.members.map(({ name }) => name).sort(),
  lock: () =>
    new Promise((taken, failed) => {
      const hold = ({ signal }) => {
        taken()
        return new Promise(ended => signal.addEventListener('abort', ended))
      }
      lock(group, group.self.name, hold)
        .catch(failed)
        .then(() => isLeaving || process.send({ hasLostLock: true }))
    }),
  leave: () => {
    isLeaving = true
    return group.leave()
  },
}
process.on('message', async command => process.send({ command, result: await commands[command]() }))
process.send({ command: 'join' })

for (let n = 0; !isLeaving; n++) {
  const key = `${process.pid} ${n}`
  try {
    await map.set(key, n)
    process.send({ confirmed: key })
  } catch (error) {
    if (!isLeaving) throw error
  }
  await delay(20)
}
