// Runs several members of one group, and answers the commands of large-group.test.ts.
import { join } from 'tutti'

const { group, names, ...options } = JSON.parse(process.argv[2])
const members = await Promise.all(
  names.map(async name => {
    const member = await join(group, { ...options, name, waiting: () => {} })
    const read = { count: 0, digest: 0 }
    member.on('message', message => {
      read.count++
      for (const byte of message.data) read.digest = (Math.imul(read.digest, 31) + byte) | 0
    })
    return { member, read }
  }),
)

let sent = 0
const commands = {
  async send() {
    const { member } = members[sent++ % members.length]
    await member.send(`${member.self.name} ${sent}`, { order: 'total', safe: sent % 2 === 0 })
  },
  status: () =>
    members.map(({ member: { view, self, hasQuorum }, read }) => ({
      view: `${view.lineage} ${view.id}`,
      size: view.members.length,
      voter: self.voter,
      hasQuorum,
      ...read,
    })),
}
process.on('message', async command => process.send({ answer: await commands[command]() }))
process.on('disconnect', () => process.exit())
process.send({})
