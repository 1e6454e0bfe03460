// A member with options that `tutti pipe` does not have. It writes events as `tutti pipe` does, and has no listener for `error`.
// Argument: JSON with `name`, the options `join`, and `flood` for a member that always sends.
import { join } from 'tutti'

const { name, join: options, flood } = JSON.parse(process.argv[2])
const FLOOD_MS = 10
const MESSAGES_PER_TICK = 20
const PAYLOAD = 'x'.repeat(500)

const write = (event, fields) => console.log(JSON.stringify({ event, ...fields }))
const showLeader = leader => write('leader', { name: leader?.name ?? null })
const show = ({ lineage, id, members }) => write('view', { lineage, id, members })

const group = await join('lab', { name, secret: process.env.TUTTI_SECRET ?? false, ...options })
show(group.view)
showLeader(group.leader)
group.on('view', show)
group.on('leader', showLeader)
group.on('excluded', incarnation => write('excluded', { incarnation }))
group.on('blocked', (reason, waiting) => write('blocked', { reason, waiting }))
group.on('unblocked', reason => write('unblocked', { reason }))
group.on('message', message => write('message', { from: message.from.name, data: message.text() }))

let sent = 0
if (flood) {
  setInterval(() => {
    for (let i = 0; i < MESSAGES_PER_TICK && group.offer(`${name} ${sent} ${PAYLOAD}`); i++) sent++
  }, FLOOD_MS)
}
