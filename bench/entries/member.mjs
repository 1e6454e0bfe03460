// A member process of the section `entries`. It answers each command with the command's result.
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const BATCH = 500
const TICK_MS = 5

const options = JSON.parse(process.argv[2])
let map
let exclusions = 0

const CALLS = {
  set: () => map.set('set', 1),
  increment: () => map.increment('increment'),
  update: () => map.update('update', (count = 0) => count + 1),
}

const commands = {
  async open() {
    const group = await join('entries', { ...options, expect: 3, waiting: () => {} })
    group.on('excluded', () => exclusions++)
    map = await ReplicatedMap.open(group, 'data')
  },
  async repeat({ call, inFlight, seconds }) {
    const beginMs = performance.now()
    let count = 0
    const loop = async () => {
      for (; performance.now() < beginMs + seconds * 1_000; count++) await CALLS[call]()
    }
    await Promise.all(Array.from({ length: inFlight }, loop))
    return { count, perSecond: (1_000 * count) / (performance.now() - beginMs) }
  },
  async read(key) {
    // After its own change, this member has applied all earlier ones.
    await map.delete('absent')
    return { value: map.get(key) }
  },
  /** All entries expire at `endMs`, a time of day. */
  async fill({ entries, endMs }) {
    await map.clear()
    for (let first = 0; first < entries; first += BATCH) {
      const length = Math.min(BATCH, entries - first)
      const set = (_, i) => map.set(`session ${first + i}`, { user: first + i }, { ttl: endMs - Date.now() })
      await Promise.all(Array.from({ length }, set))
    }
  },
  /** The stall is the longest time between two ticks. */
  async expire(endMs) {
    await delay(endMs - 100 - Date.now())
    const { size } = map
    let stallMs = 0
    for (let tickMs = performance.now(); map.size > 0; tickMs = performance.now()) {
      await delay(TICK_MS)
      stallMs = Math.max(stallMs, performance.now() - tickMs)
    }
    return { size, goneMs: Date.now() - endMs, stallMs, exclusions }
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
