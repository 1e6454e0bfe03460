// A server of memory.test.ts. It answers each command with the command's result.
import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const { valueBytes, ...options } = JSON.parse(process.argv[2])
const batch = Math.min(500, Math.ceil(1e6 / valueBytes))
/** Encoding does not shrink it. */
const valueAt = i => ({ text: String(i).padEnd(valueBytes - 8, 'x') })
let map

const inBatch = (first, call) => Promise.all(Array.from({ length: batch }, (_, i) => call(first + i)))

const commands = {
  async open() {
    const group = await join('memory', { ...options, servers: 3, confirm: 'majority', failureTimeoutMs: 10_000 })
    // Meanwhile an automatic checkpoint begins, for which the map is closed.
    await delay(300)
    map = await ReplicatedMap.open(group, 'data')
    await map.sync()
    return map.size
  },
  /** Returns how many entries were confirmed. A batch is sent in one turn, so it is refused as a whole. */
  async fill([first, end]) {
    let next = first
    try {
      for (; next < end; next += batch) await inBatch(next, i => map.set(`k${i}`, valueAt(i)))
    } catch (error) {
      if (error.code !== 'ERR_TUTTI_MEMORY') throw error
    }
    return next - first
  },
  async delete([first, end]) {
    for (let next = first; next < end; next += batch) await inBatch(next, i => i < end && map.delete(`k${i}`))
    return map.size
  },
  async countIntact([first, end]) {
    await map.sync()
    let count = 0
    for (let next = first; next < end; next += batch) {
      await inBatch(next, i => (count += Number(i < end && isDeepStrictEqual(map.get(`k${i}`), valueAt(i)))))
      await new Promise(setImmediate)
    }
    return count
  },
}

process.on('message', async ([command, ...range]) => process.send(await commands[command](range)))
process.on('warning', ({ name }) => name === 'ExperimentalWarning' && process.exit(1))
process.on('disconnect', () => process.exit())
