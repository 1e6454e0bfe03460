// A server like `tutti serve`, or a client with `join.voter: false`. It writes events as `tutti pipe` does.
// Argument: JSON with `name` and the options `join`. Commands, one JSON object a line:
//   work   keeps writing to a map, taking a lock and asking the other clients; an event `round` follows each time
//   flood  sends as fast as it can for `ms`, to the member `to` or else to all
//   stats  writes the member's stats, and the bytes that it has received from each sender
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'

const { name, join: options } = JSON.parse(process.argv[2])
const ROUND_PAUSE_MS = 50
const PAYLOAD = new Uint8Array(10_000)

const write = (event, fields) => console.log(JSON.stringify({ event, ...fields }))
const show = ({ lineage, id, members }) => write('view', { lineage, id, members })
const received = {}

const group = await join('lab', { name, ...options, waiting: ({ remedy }) => write('waiting', { remedy }) })
show(group.view)
group.on('view', show)
group.on('excluded', (_, reason) => write('excluded', { reason }))
group.on('quorum', hasQuorum => write('quorum', { hasQuorum }))
group.on('reset', () => {})
for (const event of ['message', 'told']) {
  group.on(event, ({ from, data }) => {
    received[from.name] = (received[from.name] ?? 0) + data.length
  })
}

const bus = options.voter === false ? new TopicBus(group) : undefined
bus?.respond(`echo.${name}`, value => value)

const commands = {
  async work() {
    const counts = await ReplicatedMap.open(group, 'counts')
    for (; ; await delay(ROUND_PAUSE_MS)) {
      const others = group.view.members.map(each => each.name).filter(each => /^client/.test(each) && each !== name)
      const calls = others.map(other => bus.request(`echo.${other}`, name))
      await Promise.all([...calls, counts.increment(name, 1), lock(group, 'till', () => {})]).then(
        () => write('round'),
        ({ code, message }) => write('error', { code, message }),
      )
    }
  },
  async flood({ to, ms }) {
    // A durable send would wait for the disks each time.
    const send = () => (to === undefined ? group.send(PAYLOAD, { durable: false }) : group.tell(to, PAYLOAD))
    for (const endMs = performance.now() + ms; performance.now() < endMs;) await send()
  },
  stats: () => write('stats', { ...group.stats(), received }),
}

createInterface({ input: process.stdin }).on('line', line => {
  const command = JSON.parse(line)
  commands[command.op](command)
})
