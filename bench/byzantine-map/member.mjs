// A member process of large-map.mjs. It answers each command with the command's result.
import { createHash } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const BATCH = 500
const WRITERS = 4
const TICK_MS = 5

const { options, keyBytes, valueBytes } = JSON.parse(process.argv[2])
const keyOf = i => `account ${i}`.padEnd(keyBytes)
const watched = { stallMs: 0, tickMs: performance.now(), peakBytes: 0 }
let group
let map

const commands = {
  async join() {
    watched.tickMs = performance.now()
    setInterval(tick, TICK_MS)
    group = await join('ledger', { ...options, receive: false, waiting: () => {} })
    group.on('error', error => {
      throw error
    })
  },
  async open() {
    map = await ReplicatedMap.open(group, 'accounts')
  },
  /** Writes `count` values to the keys of a map with that many entries, in turn. */
  async write({ count, entries }) {
    const set = i => map.set(keyOf(i % entries), `balance ${i}`.padEnd(valueBytes))
    let next = 0
    const writer = async () => {
      while (next < count) await Promise.all(Array.from({ length: Math.min(BATCH, count - next) }, () => set(next++)))
    }
    await Promise.all(Array.from({ length: WRITERS }, writer))
  },
  sample() {
    tick()
    return watched
  },
  async digest() {
    // After its own change, this member has applied all earlier ones.
    await map.delete('absent')
    const hash = createHash('sha256')
    let count = 0
    for (const entry of map) {
      hash.update(JSON.stringify(entry))
      if (++count % BATCH === 0) await nextTurn()
    }
    return `${count} ${hash.digest('hex')}`
  },
}

/** The stall is the longest time between two ticks. */
function tick() {
  const nowMs = performance.now()
  watched.stallMs = Math.max(watched.stallMs, nowMs - watched.tickMs)
  watched.tickMs = nowMs
  watched.peakBytes = Math.max(watched.peakBytes, process.memoryUsage.rss())
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
