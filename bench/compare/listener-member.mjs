// A member process that sends and reads at full rate. It uses only the public API, so it runs on any build.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

const OFFERS_PER_TURN = 256
const FILL = 7
const TOPICS = Array.from({ length: 1_000 }, (_, i) => `quotes.${i}`)

const { build, reader, ...options } = JSON.parse(process.argv[2])
const load = name => import(pathToFileURL(createRequire(`${build}/package.json`).resolve(name)).href)
let group
let bus
let delivered = 0
/** Sum of the first bytes of all messages. */
let sum = 0
let awaited = { total: -1 }

function read(firstByte) {
  sum += firstByte
  if (++delivered === awaited.total) awaited.resolve()
}

const READERS = {
  message: () => group.on('message', message => read(message.data[0])),
  text: () => group.on('message', message => read(message.text().charCodeAt(0))),
  batch: () => group.on('batch', batch => batch.forEach((bytes, offset) => void read(bytes[offset]))),
  async iterator() {
    for await (const event of group) if (event.type === 'message') read(event.data[0])
  },
  async topics() {
    for await (const { data } of bus.subscribe('quotes.*')) read(data[0])
  },
}

/** Like `publishBurst`, it returns the number of messages. */
async function offerBurst(data) {
  let taken = 0
  while (taken < OFFERS_PER_TURN && group.offer(data)) taken++
  await (taken < OFFERS_PER_TURN ? once(group, 'drain') : nextTurn())
  return taken
}

async function publishBurst(data) {
  const value = Buffer.from(data)
  for (const topic of TOPICS) await bus.publish(topic, value, { order: 'fifo', safe: false })
  return TOPICS.length
}

const commands = {
  async open() {
    const { join } = await load('tutti')
    group = await join('listener', { ...options, waiting: () => {} })
    if (reader === 'topics') bus = new (await load('tutti/bus')).TopicBus(group)
    READERS[reader]()
  },
  /** Sends as fast as flow control permits. */
  async send({ bytes, seconds }) {
    const filled = new Uint8Array(bytes).fill(FILL)
    const data = reader === 'text' ? new TextDecoder().decode(filled) : filled
    const endMs = performance.now() + seconds * 1_000
    let sent = 0
    while (performance.now() < endMs) sent += await (bus ? publishBurst : offerBurst)(data)
    return { sent }
  },
  /** Waits until this member has delivered `total` messages since it joined, and returns its CPU time so far. */
  async settle(total) {
    if (delivered < total) {
      await new Promise(resolve => {
        awaited = { total, resolve }
      })
    }
    if (sum !== FILL * total) throw new Error(`the first bytes of ${total} messages add up to ${sum}`)
    const { user, system } = process.cpuUsage()
    return { cpuUs: user + system }
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
