// A member that joins, and then does nothing. It answers each command with the command's result.
import { join } from 'tutti'

const { group: groupName, hasMap, ...options } = JSON.parse(process.argv[2])
let group

const commands = {
  async open() {
    group = await join(groupName, { ...options, waiting: () => {} })
    if (hasMap) {
      const { ReplicatedMap } = await import('tutti/map')
      await (await ReplicatedMap.open(group, 'data')).set(options.name, 1)
    }
    return { pid: process.pid }
  },
  view: () => ({ id: group.view.id, size: group.view.members.length }),
}

process.on('message', async command => process.send(await commands[command]()))
process.on('disconnect', () => process.exit())
