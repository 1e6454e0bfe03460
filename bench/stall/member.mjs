// A member process of the section `stall`. It answers each command with the command's result.
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'

const BATCH = 500
const TICK_MS = 2
/** The member has caught up once it has stayed so for this long, which covers a second exclusion. */
const CALM_MS = 700

const { group: name, load, size, watchers, ...options } = JSON.parse(process.argv[2])
let group
let map
let bus
let exclusions = 0
let stalls = 0
let longestMs = 0
/** By round: how many of its values the loops have read. */
const counts = new Map()

async function fill(write) {
  for (let first = 0; first < size; first += BATCH)
    await Promise.all(Array.from({ length: Math.min(BATCH, size - first) }, (_, i) => write(first + i)))
}

async function until(condition) {
  while (!condition()) await delay(10)
}

async function read(events, roundOf) {
  for await (const event of events) counts.set(roundOf(event), (counts.get(roundOf(event)) ?? 0) + 1)
}

/** `prepare` runs once at each member that will stall, `isCurrent` after its stall, and `meanwhile` at another one. */
const { prepare, meanwhile, isCurrent } = {
  ephemerals: {
    prepare: () => fill(i => map.set(`client.${i}`, i, { ephemeral: true })),
    async meanwhile(round) {
      await until(() => map.size <= 1)
      await map.set('round', round)
    },
    isCurrent: round => map.get('round') === round && map.size === size + 1,
  },
  watchers: {
    prepare() {
      for (let i = 0; i < watchers; i++) void read(map.watch({ prefix: `room.${i}.` }), ({ value }) => value)
    },
    meanwhile: round => fill(i => map.set(`room.${i % watchers}.${i}`, round)),
    isCurrent: round => counts.get(round) === size,
  },
  retained: {
    async prepare(isFirst) {
      if (isFirst) await fill(i => bus.publish(`quotes.${i}`, 0, { retain: true }))
      void read(bus.subscribe('quotes.*'), ({ data }) => data)
      await until(() => counts.get(0) === size)
    },
    meanwhile: round => bus.publish('quotes.round', round, { retain: true }),
    isCurrent: round => counts.has(round) && counts.get(0) >= (stalls + 1) * size,
  },
}[load]

let tickMs = performance.now()
setInterval(() => {
  const nowMs = performance.now()
  longestMs = Math.max(longestMs, nowMs - tickMs)
  tickMs = nowMs
}, TICK_MS)

const commands = {
  async open() {
    group = await join(name, { ...options, servers: 3, waiting: () => {} })
    group.on('excluded', () => exclusions++)
    map = await ReplicatedMap.open(group, 'data')
    bus = new TopicBus(group)
    return { pid: process.pid }
  },
  prepare,
  reset() {
    exclusions = longestMs = 0
  },
  async meanwhile(round) {
    await until(() => group.view.members.length === 2)
    await meanwhile(round)
  },
  /** The process stops itself, so that its turns count from its first instruction after the stall. */
  async stall(round) {
    const { incarnation } = group.self
    stalls++
    process.kill(process.pid, 'SIGSTOP')
    tickMs = performance.now()
    await until(() => group.self.incarnation !== incarnation)
    const beginMs = performance.now()
    for (;;) {
      await until(() => isCurrent(round))
      const [seconds, before] = [(performance.now() - beginMs) / 1_000, exclusions]
      await delay(CALM_MS)
      if (exclusions === before) return { seconds }
    }
  },
  figures: () => ({ exclusions, longestMs }),
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
