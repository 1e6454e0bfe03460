// A client process of measure.mjs. It answers each command with the command's result.
import { setTimeout as delay } from 'node:timers/promises'
import { CLIENTS } from './clients.mjs'

const { library, options, name, keys, valueBytes } = JSON.parse(process.argv[2])
const keyOf = i => `${name}.${i % keys}`
const textOf = i => String(i).padEnd(valueBytes, 'x')
let store
let writes = 0

function write() {
  writes++
  return store.set(keyOf(writes), textOf(writes))
}

const commands = {
  async connect() {
    store = await CLIENTS[library](options)
    await write()
  },
  /** Returns the duration of each write. */
  async single(seconds) {
    const durationsMs = []
    const endMs = performance.now() + seconds * 1_000
    do {
      const beginMs = performance.now()
      await write()
      durationsMs.push(performance.now() - beginMs)
    } while (performance.now() < endMs)
    return durationsMs
  },
  /** The same, but the writes begin at a fixed rate and do not wait for each other. */
  async steady({ seconds, perSecond }) {
    const startMs = performance.now()
    const durationsMs = []
    for (let i = 0; i < seconds * perSecond; i++) {
      const waitMs = startMs + (1_000 * i) / perSecond - performance.now()
      if (waitMs > 0) await delay(waitMs)
      const beginMs = performance.now()
      durationsMs.push(write().then(() => performance.now() - beginMs))
    }
    return Promise.all(durationsMs)
  },
  /** Whether this client's server orders the writes. It is 'down' if it confirms none. */
  role: () =>
    write().then(
      async () => ((await store.isLeader()) ? 'leader' : 'follower'),
      () => 'down',
    ),
  /** Returns the number of writes. All of them are confirmed. */
  async concurrent({ seconds, inFlight }) {
    const before = writes
    let isOver = false
    setTimeout(() => {
      isOver = true
    }, seconds * 1_000)
    const repeat = async () => {
      while (!isOver) await write()
    }
    await Promise.all(Array.from({ length: inFlight }, repeat))
    return writes - before
  },
  last: () => [keyOf(writes), textOf(writes)],
  async check([key, value]) {
    // A local copy has all earlier changes once it has applied one of its own.
    await write()
    return (await store.get(key)) === value
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
