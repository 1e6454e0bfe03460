import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { costOf, EventCount, range, times } from '../cost.mjs'

const BURST_BYTES = 500_000
const CALLS = { of: 'calls at once', sizes: [20, 2_000] }

/** The cost of one message of a burst. `listen` gets a callback for each delivery. */
async function costOfDelivery(bytes, send, listen, clock) {
  const data = Buffer.alloc(bytes)
  const count = Math.ceil(BURST_BYTES / bytes)
  const delivered = new EventCount()
  await listen(delivered.addOne)
  return (await costOf(() => delivered.after(count, () => times(count, () => send(data))), { clock })) / count
}

const sending = (name, options) => ({
  name,
  of: 'bytes',
  sizes: [250, 400_000],
  peer: 'Redis',
  async measure(bed, bytes) {
    const [sender, receiver] = await bed.servers(2, options)
    sender.on('message', () => {})
    return {
      value: await costOfDelivery(
        bytes,
        data => sender.send(data),
        deliver => receiver.on('message', deliver),
      ),
      peer: await bed.withRedis((connect, clock) => {
        const publisher = connect()
        const listen = deliver => connect().on('messageBuffer', deliver).subscribe('news')
        return costOfDelivery(bytes, data => publisher.publish('news', data), listen, clock)
      }),
    }
  },
})

export const MESSAGES = [
  sending('message: send', {}),
  sending('message: send, encrypted', { secret: randomBytes(32).toString('base64url') }),
  {
    name: 'message: safe send on a channel',
    of: 'channels',
    sizes: [20, 2_000],
    async measure(bed, count) {
      const [group] = await bed.servers(1)
      const channels = range(count).map(i => group.channel(`room ${i}`).on('message', () => {}))
      return costOf(i => channels[i % count].send('hello', { safe: true }), { inFlight: 50 })
    },
  },
  {
    name: 'message: Byzantine send, for each member',
    of: 'members',
    sizes: [4, 7],
    async measure(bed, count) {
      const groups = await bed.byzantineMembers(count, { receive: false })
      return (await costOf(() => groups[0].send('hello', { safe: true }), { inFlight: 200 })) / count
    },
  },
  {
    name: 'message: ask',
    ...CALLS,
    async measure(bed, inFlight) {
      const [caller, callee] = await bed.servers(2)
      callee.on('request', request => request.reply('pong'))
      return costOf(() => caller.ask(callee.self, 'ping'), { inFlight })
    },
  },
  {
    name: 'message: call three replicas',
    ...CALLS,
    async measure(bed, inFlight) {
      const replicas = await bed.servers(3)
      await Promise.all(replicas.map(replica => replica.answer(() => 'pong')))
      return costOf(() => replicas[0].call('ping', { answer: 'majority' }), { inFlight })
    },
  },
  {
    name: 'message: stream, for each MB',
    of: 'MB',
    sizes: [1, 40],
    async measure(bed, megabytes) {
      const [sender, receiver] = await bed.servers(2)
      receiver.on('stream', stream => void stream.resume())
      const chunks = Array(megabytes * 20).fill(Buffer.alloc(50_000))
      return (await costOf(() => pipeline(Readable.from(chunks), sender.createWriteStream({})))) / megabytes
    },
  },
]
