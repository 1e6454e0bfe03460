// A publisher or a consumer. It answers each command with the command's result, and ends if a message is wrong.
import { CLIENTS } from './clients.mjs'
import { ALL, Sequence, topicOf } from './messages.mjs'

const { library, options, messageBytes, inFlight } = JSON.parse(process.argv[2])
const text = 'x'.repeat(messageBytes)
let client
let published = 0
/** The subscription of the command `subscribe`. */
let subscription

const commands = {
  async connect({ isPublisher }) {
    client = await CLIENTS[library](options)
    if (isPublisher) await client.prepare()
  },

  /** Publishes the next `count` messages, as fast as the servers confirm them. */
  async publish(count) {
    const end = published + count
    const repeat = async () => {
      while (published < end) {
        const n = published++
        await client.publish(topicOf(n), { n, atMs: Date.now(), text })
      }
    }
    await Promise.all(Array.from({ length: inFlight }, repeat))
  },

  async subscribe({ pattern, step, from }) {
    subscription = { step, read: await client.subscribe(pattern, from) }
  },

  /** Reads the messages from `first` to before `end`. Returns the places of those whose numbers are in `marked`. */
  async read({ first, end, marked = [] }) {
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
