// A member process of join-map.mjs. It answers each command with the command's result.
import { createHash } from 'node:crypto'
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const BATCH = 500
const TICK_MS = 5
const WRITES_PER_TICK = 5

const options = JSON.parse(process.argv[2])
const session = i => ({ user: `user-${i}@example.com`, roles: ['reader'], visits: i })
let map
let writing
let isWriting = false
let exclusions = 0
let watched

const commands = {
  async open() {
    const group = await join('state', { ...options, waiting: () => {} })
    group.on('excluded', () => exclusions++)
    map = await ReplicatedMap.open(group, 'sessions')
  },
  async fill(entries) {
    for (let first = 0; first < entries; first += BATCH) {
      const length = Math.min(BATCH, entries - first)
      await Promise.all(Array.from({ length }, (_, i) => map.set(`session ${first + i}`, session(first + i))))
    }
  },
  /** Begins to measure. The stall is the longest time between two ticks. */
  watch() {
    const rss = process.memoryUsage.rss()
    watched = { stallMs: 0, tickMs: performance.now(), beforeBytes: rss, peakBytes: rss, writes: 0 }
    setInterval(tick, TICK_MS)
  },
  write(entries) {
    isWriting = true
    writing = overwrite(entries)
  },
  sample() {
    tick()
    return { ...watched, exclusions }
  },
  async stop() {
    isWriting = false
    await writing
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

function tick() {
  const nowMs = performance.now()
  watched.stallMs = Math.max(watched.stallMs, nowMs - watched.tickMs)
  watched.tickMs = nowMs
  watched.peakBytes = Math.max(watched.peakBytes, process.memoryUsage.rss())
}

async function overwrite(entries) {
  let i = 0
  const write = () => map.set(`session ${(++i * 7_919) % entries}`, session(i)).then(() => watched.writes++, failed)
  // The benchmark reports exclusions, so it has to outlive them.
  const failed = error => {
    if (error.code !== 'ERR_TUTTI_EXCLUDED' && error.code !== 'ERR_TUTTI_FATE_UNKNOWN') throw error
  }
  while (isWriting) await Promise.all([delay(TICK_MS), ...Array.from({ length: WRITES_PER_TICK }, write)])
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
