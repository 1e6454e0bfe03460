import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { importJoin } from '../harness/builds.js'
import { awaitSchedule, usageDuring } from '../harness/usage.js'
import { FrameSplitter, framed } from './frames.js'

export interface WireHostSettings {
  readonly isTcp: boolean
  /** The directory of another build of tutti. */
  readonly build: string | undefined
  /** Of all hosts. The first one sends. */
  readonly addresses: readonly string[]
  readonly rank: number
  readonly bytes: number
  readonly hasPeers: boolean
  readonly isSealed: boolean
}

const TCP_PORT = 5_001
/** The TCP sender writes about this much at once. */
const BLOCK_BYTES = 65_536
const FILL = 7

let received = 0
let isOver = false

/** The process on one host of `tutti bench wire`. */
async function main(settings: WireHostSettings): Promise<void> {
  process.on('disconnect', () => process.exit())
  const send = await (settings.isTcp ? openTcp(settings) : openTutti(settings))
  const schedule = await awaitSchedule()
  if (settings.rank === 0) send(new Uint8Array(settings.bytes).fill(FILL))
  const usage = await usageDuring(schedule, () => received)
  isOver = true
  process.send!(usage)
}

/** Sends copies of a message as fast as the receivers permit, until the process ends. */
type Flood = (message: Uint8Array) => void

function receive(message: Uint8Array): void {
  if (message[0] !== FILL) throw new Error('a message differs from those sent')
  received++
}

async function openTutti({ build, addresses, rank, hasPeers, isSealed }: WireHostSettings): Promise<Flood> {
  const join = await importJoin(build)
  const group = await join('wire', {
    name: `member-${rank}`,
    interface: addresses[rank],
    expect: addresses.length,
    receive: rank > 0,
    waiting: () => {},
    ...(hasPeers && { peers: addresses }),
    secret: isSealed && 'the secret of a benchmark',
  })
  if (rank > 0) group.on('message', ({ data }) => receive(data))
  return message => {
    const offerAll = (): void => {
      while (group.offer(message));
    }
    group.on('drain', offerAll)
    offerAll()
  }
}

async function openTcp({ addresses, rank }: WireHostSettings): Promise<Flood> {
  if (rank > 0) {
    const splitter = new FrameSplitter(receive)
    const server = createServer(socket => socket.on('data', (chunk: Buffer) => splitter.push(chunk)).on('error', fail))
    await once(server.listen(TCP_PORT, addresses[rank]), 'listening')
  }
  return message => {
    for (const address of addresses.slice(1)) {
      const socket = connect(TCP_PORT, address)
      // One block in each turn. While the kernel takes every write at once, a loop would not end, and no timer would fire.
      const write = (): void => {
        socket.write(framed(message, Math.ceil(BLOCK_BYTES / message.length)), error => error || setImmediate(write))
      }
      socket.on('connect', write).on('error', fail)
    }
  }
}

/** After the run, the other end may be killed first. */
function fail(error: Error): void {
  if (!isOver) throw error
}

await main(JSON.parse(process.argv[2]))
