import { monitorEventLoopDelay } from 'node:perf_hooks'
import { getHeapSpaceStatistics } from 'node:v8'
import { type Group, type JoinOptions, openGroup } from 'tutti'
import { openMovingNetwork } from '../../src/node/network/moving-network.js'
import { NodeClock } from '../../src/node/process/node-clock.js'
import { NodeRandom } from '../../src/node/process/node-random.js'
import { loadNative } from '../../src/node/sockets/native-socket.js'
import { checkOptions } from '../../src/runtime/options.js'
import { joinOthers } from './joining.js'
import { type Program, programOf, type RunSettings, type Sample } from './settings.js'

type Read = (bytes: Uint8Array, offset: number, length: number) => void

let isStopped = false

/** A member process of the throughput benchmarks. Its commands are `send`, `stop`, and `sample` for the counters. */
async function main(settings: RunSettings & { readonly rank: number }): Promise<void> {
  process.on('disconnect', () => process.exit())
  const { members, senders, bytes, trains, order, safe, rank, port, log } = settings
  if (settings.addons === false) process.dlopen = refuseAddon
  const program = programOf(settings)
  const group = await open(settings, {
    name: `member-${rank}`,
    interface: settings.interface,
    expect: members,
    port,
    peers: settings.unicast ? settings.interface : undefined,
    packetBytes: settings.packetBytes,
    trains,
    order,
    safe,
    secret: settings.secret ?? false,
    log: log && { checkpointBytes: Number.POSITIVE_INFINITY, ...log, dir: `${log.dir}/${rank}` },
    ...(settings.majority && { servers: members, confirm: 'majority', failureTimeoutMs: 3_000 }),
  })
  // These are fields rather than closure variables, because V8 allocates an object whenever such a variable gets a
  // value above 31 bits.
  const counted = { messages: 0, bytes: 0, touched: 0 }
  const stalls = monitorEventLoopDelay()
  stalls.enable()
  const count = (length: number, byte: number): void => {
    counted.messages++
    counted.bytes += length
    counted.touched ^= byte
  }
  if (settings.isText) group.on('message', message => count(message.length, message.text().charCodeAt(0)))
  else receive(group, program, (bytes, offset, length) => count(length, bytes[offset]))
  const filled = new Uint8Array(bytes).fill(rank + 1)
  const payload = settings.isText ? new TextDecoder().decode(filled) : filled
  const isNative = (await loadNative()) !== undefined
  const sample = (): Sample & { readonly touched: number } => {
    const { user, system } = process.cpuUsage()
    const stallMs = stalls.max / 1e6
    stalls.reset()
    return {
      atMs: performance.now(),
      ...counted,
      cpuMicros: user + system,
      rssBytes: process.memoryUsage.rss(),
      youngBytes: getHeapSpaceStatistics().find(space => space.space_name === 'new_space')!.physical_space_size,
      stallMs,
      isNative,
      stats: group.stats(),
    }
  }
  process.on('message', command => {
    if (command === 'sample') process.send!(sample())
    else if (command === 'stop') isStopped = true
    else if (rank < senders) send(group, program, payload)
  })
  process.send!(sample())
}

/** `join` always requests a large buffer, so a smaller one needs explicit ports. */
async function open({ group, receiveBufferBytes }: RunSettings, options: JoinOptions): Promise<Group> {
  if (receiveBufferBytes === undefined) return joinOthers(group, options)
  const network = await openMovingNetwork({ ...checkOptions(group, options), receiveBufferBytes })
  const ports = { network, clock: new NodeClock(), random: new NodeRandom() }
  return joinOthers(group, options, (name, all) => openGroup(name, all, ports))
}

function refuseAddon(): never {
  throw new Error('this run measures tutti without native addons')
}

function receive(group: Group, program: Program, read: Read): void {
  if (program === 'batch') group.on('batch', batch => batch.forEach(read))
  else if (program === 'iterator') void iterate(group, read)
  else group.on('message', ({ data }) => read(data, 0, data.length))
}

async function iterate(group: Group, read: Read): Promise<void> {
  for await (const event of group) {
    if (event.type !== 'message') continue
    const { data } = event
    read(data, 0, data.length)
  }
}

/** Sends copies of `payload` as fast as flow control permits, until the command `stop`. */
function send(group: Group, program: Program, payload: Uint8Array | string): void {
  isStopped = false
  if (program === 'awaited') return void sendAwaited(group, payload)
  const offerAll = () => {
    if (!isStopped) while (group.offer(payload));
  }
  group.removeAllListeners('drain').on('drain', offerAll)
  offerAll()
}

async function sendAwaited(group: Group, payload: Uint8Array | string): Promise<void> {
  while (!isStopped) await group.send(payload)
}

await main(JSON.parse(process.argv[2]))
