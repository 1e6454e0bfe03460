import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { Meter, SMALL_BYTES, SMALL_INTERVAL_MS, smallMessage, type TrafficSource } from '../meter.js'
import { perform } from './player.js'
import { machineClock } from './schedule.js'

/** Bulk data goes to `port`, and small messages have connections of their own to the next one. */
export type TcpSettings = Sender | Receiver

interface Sender {
  readonly role: 'sender'
  readonly to: string
  readonly port: number
  readonly sendsBulk: boolean
  readonly source: TrafficSource | undefined
}

interface Receiver {
  readonly role: 'receiver'
  readonly port: number
  readonly expects: readonly TrafficSource[]
}

const CHUNK = new Uint8Array(65_536)
/** TCP has no views. */
const NO_GROUP = { removed: [], leaderLosses: 0 }

let isOver = false

/** The process at one end of TCP connections. */
async function main(settings: TcpSettings): Promise<void> {
  process.on('disconnect', () => process.exit())
  await (settings.role === 'receiver' ? receive(settings) : send(settings))
  isOver = true
}

async function send({ to: host, port, sendsBulk, source }: Sender): Promise<void> {
  await perform(({ startMs }) => {
    machineClock.after(startMs - machineClock.now(), () => {
      if (sendsBulk) sendBulk(open(host, port))
      if (source === undefined) return
      const socket = open(host, port + 1)
      setInterval(() => socket.write(smallMessage(source, machineClock.now())), SMALL_INTERVAL_MS)
    })
    return () => ({ bytes: 0, p99Ms: {}, ...NO_GROUP })
  })
}

async function receive({ port, expects }: Receiver): Promise<void> {
  let meter: Meter
  await listen(port, socket => socket.on('data', ({ length }) => meter.bulk(length, machineClock.now())))
  await listen(port + 1, socket =>
    socket.on('readable', () => {
      for (let data = socket.read(SMALL_BYTES); data?.length === SMALL_BYTES; data = socket.read(SMALL_BYTES))
        meter.onSmallMessage(data, machineClock.now())
    }),
  )
  await perform(({ startMs, fromMs, untilMs }) => {
    meter = new Meter(startMs, { warmUpMs: fromMs - startMs, measureMs: untilMs - fromMs })
    return () => ({ ...meter.read(expects), ...NO_GROUP })
  })
}

function sendBulk(socket: Socket): void {
  // One chunk in each turn. While the kernel takes every write at once, a loop would not end, and no timer would fire.
  const write = (): void => {
    socket.write(CHUNK, error => error || setImmediate(write))
  }
  socket.on('connect', write)
}

function open(host: string, port: number): Socket {
  return connect({ host, port, noDelay: true }).on('error', fail)
}

async function listen(port: number, accept: (socket: Socket) => void): Promise<void> {
  const server = createServer(socket => accept(socket.on('error', fail)))
  await once(server.listen(port), 'listening')
}

/** After the run, the other end may be killed first. */
function fail(error: Error): void {
  if (!isOver) throw error
}

await main(JSON.parse(process.argv[2]))
