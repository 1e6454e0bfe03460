// A publisher or a consumer. It answers each command with the command's result, and ends if a message is wrong.
import { latencyOf } from '../../build/bench/harness/figures.js'
import { machineClock, sleepUntil } from '../../build/bench/links/real/schedule.js'
import { CLIENTS } from './clients.mjs'
import { ALL, Sequence, topicOf } from './messages.mjs'

const { library, options } = JSON.parse(process.argv[2])
let client
let published = 0
/** The subscription of the command `subscribe`. */
let subscription

function publishNext(text) {
  const n = published++
  return client.publish(topicOf(n), { n, atMs: Date.now(), text })
}

const commands = {
  async connect({ isPublisher }) {
    client = await CLIENTS[library](options)
    if (isPublisher) await client.prepare()
  },

  /** Publishes the next `count` messages, as fast as the servers confirm them. */
  async publish({ count, messageBytes, inFlight }) {
    const text = 'x'.repeat(messageBytes)
    const end = published + count
    const repeat = async () => {
      while (published < end) await publishNext(text)
    }
    await Promise.all(Array.from({ length: inFlight }, repeat))
  },

  /** Publishes the next `count` messages on schedule, whatever is in flight. Returns the latency until confirmed. */
  async pace({ count, messageBytes, perSecond }) {
    const text = 'x'.repeat(messageBytes)
    const beginMs = machineClock.now()
    const latenciesMs = []
    for (let i = 0; i < count; i++) {
      await sleepUntil(beginMs + (1_000 * i) / perSecond)
      const calledMs = machineClock.now()
      latenciesMs.push(publishNext(text).then(() => machineClock.now() - calledMs))
    }
    return latencyOf(Float64Array.from(await Promise.all(latenciesMs)))
  },

  async subscribe({ pattern, step, from }) {
    subscription = { step, read: await client.subscribe(pattern, from) }
  },

  /** Reads the messages from `first` to before `end`. Returns the places of those whose numbers are in `marked`. */
  async read({ first, end, messageBytes, marked = [] }) {
    const sequence = new Sequence({ first, step: subscription.step, messageBytes })
    const marks = []
    await subscription.read((value, cursor) => {
      sequence.check(value)
      if (value.n === marked[marks.length]) marks.push({ n: value.n, atMs: value.atMs, cursor })
      return value.n === end - 1
    })
    return marks
  },

  /** Returns the time to the first message of a subscription that starts at the time or after the cursor of a mark. */
  async resume({ mark: { n, atMs, cursor }, isByTime }) {
    const beginMs = performance.now()
    const read = await client.subscribe(ALL.pattern, isByTime ? new Date(atMs) : cursor)
    let ms
    await read(value => {
      ms = performance.now() - beginMs
      // A start at a time may be early.
      if (isByTime ? value.n > n : value.n !== n + 1)
        throw new Error(`a start at the ${isByTime ? 'time' : 'cursor'} of message ${n} began with ${value.n}`)
      return true
    })
    return ms
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
