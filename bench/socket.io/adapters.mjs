// Three servers in processes of their own have one client each. All clients are in this process and receive every broadcast.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { io } from 'socket.io-client'
import { Forked } from '../../dist/bench/harness/forked.js'
import { LineProcess } from '../peers/line-process.mjs'

const SERVERS = 3
/** Broadcasts that each client has under way while it measures the throughput. */
const WINDOW = 100
const TEXT = 'x'.repeat(100)

export const measureTutti = settings => measure('tutti', randomInt(20_000, 32_000), settings)

export async function measureRedis(settings) {
  const folder = mkdtempSync(`${tmpdir()}/tutti-bench-`)
  const port = await freePort()
  const options = ['--port', port, '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no', '--dir', folder]
  const redis = new LineProcess(['redis-server', ...options.map(String)])
  try {
    await redis.line(/Ready to accept connections/)
    return await measure('redis', port, settings)
  } finally {
    await redis.stop()
    rmSync(folder, { recursive: true })
  }
}

async function measure(kind, port, { seconds, samples }) {
  const servers = Array.from(
    { length: SERVERS },
    () => new Forked(new URL('./server.mjs', import.meta.url), { kind, port, servers: SERVERS }),
  )
  const ports = await Promise.all(servers.map(server => server.next()))
  const clients = ports.map(port => io(`http://127.0.0.1:${port}`, { transports: ['websocket'], forceNew: true }))
  try {
    await Promise.all(clients.map(client => new Promise(resolve => client.on('connect', resolve))))
    await new Promise(resolve => setTimeout(resolve, 500))
    const latencies = await latenciesOf(clients, samples)
    const at = share => Number(latencies[Math.floor(latencies.length * share)].toFixed(2))
    return { 'broadcasts/s': await throughputOf(clients, seconds), 'p50 ms': at(0.5), 'p99 ms': at(0.99) }
  } finally {
    for (const client of clients) client.close()
    await Promise.all(servers.map(server => server.stop()))
  }
}

/** Milliseconds from the 'say' of the first client until the last one, at another server, receives it. */
async function latenciesOf([first, , last], samples) {
  const latencies = []
  for (let i = 0; i < samples; i++) {
    const beginMs = performance.now()
    const received = new Promise(resolve => last.once('say', resolve))
    first.emit('say', -1, TEXT)
    await received
    latencies.push(performance.now() - beginMs)
    await new Promise(resolve => setTimeout(resolve, 2))
  }
  return latencies.sort((a, b) => a - b)
}

/** Each client speaks again when it has received what it said. Returns the broadcasts per second that all clients receive. */
async function throughputOf(clients, seconds) {
  let received = 0
  for (const [i, client] of clients.entries()) {
    client.on('say', from => {
      received++
      if (from === i) client.emit('say', i, TEXT)
    })
    for (let sent = 0; sent < WINDOW; sent++) client.emit('say', i, TEXT)
  }
  await new Promise(resolve => setTimeout(resolve, 1_000))
  const before = received
  const beginMs = performance.now()
  await new Promise(resolve => setTimeout(resolve, seconds * 1_000))
  return Math.round((received - before) / SERVERS / ((performance.now() - beginMs) / 1_000))
}

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await new Promise(resolve => server.close(resolve))
  return port
}
