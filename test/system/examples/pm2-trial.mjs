// Reloads examples/web-app under pm2 while clients chat, and prints what they saw: node pm2-trial.mjs PM2 RELOADS
// The example uses tutti's default interface, so pm2.test.ts runs this in a network namespace.
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { io } from 'socket.io-client'

const [program, reloads] = process.argv.slice(2)
const ORIGIN = 'http://127.0.0.1:3000'
const pm2 = (...args) => promisify(execFile)(process.execPath, [program, ...args], { timeout: 120_000 })
const logs = `${process.env.PM2_HOME}/logs`
const output = () =>
  readdirSync(logs)
    .map(file => readFileSync(`${logs}/${file}`, 'utf8'))
    .join('')

async function until(condition) {
  for (const endMs = Date.now() + 30_000; !condition(); await sleep(20))
    if (Date.now() > endMs) throw new Error(`never true: ${condition}\n${output()}`)
}

function connect(reconnectionDelay) {
  const socket = io(ORIGIN, { transports: ['websocket'], forceNew: true, reconnectionDelay })
  const seen = { events: [], recovered: [] }
  socket.on('connect', () => seen.recovered.push(socket.recovered))
  for (const event of ['say', 'report']) socket.on(event, value => seen.events.push(`${event} ${value}`))
  return { socket, seen }
}

const clients = []
const allConnected = () => until(() => clients.every(({ socket }) => socket.connected))

async function mark(text) {
  await allConnected()
  clients[0].socket.emit('say', text)
  await until(() => clients.every(({ seen }) => seen.events.includes(`say ${text}`)))
}

let chat
try {
  await pm2('start', fileURLToPath(new URL('../../../examples/web-app/ecosystem.config.cjs', import.meta.url)))
  clients.push(...[1, 10, 50, 200, 500, 1_000].map(connect))
  await mark('begin')
  let said = 0
  chat = setInterval(() => clients[said % clients.length].socket.emit('say', said++), 25)
  for (let i = 0; i < Number(reloads); i++) {
    await pm2('reload', 'web-app')
    await sleep(1_000)
    await allConnected()
  }
  clearInterval(chat)
  await mark('end')
  // pm2 hands new connections to the processes in turn.
  const maps = []
  for (let i = 0; i < 4; i++)
    maps.push(Object.keys(await (await fetch(ORIGIN, { headers: { connection: 'close' } })).json()))
  const restarts = JSON.parse((await pm2('jlist')).stdout).map(({ pm2_env }) => pm2_env.restart_time)
  const daemon = readFileSync(`${process.env.PM2_HOME}/pm2.log`, 'utf8')
  console.log(JSON.stringify({ clients: clients.map(({ seen }) => seen), maps, restarts, output: output(), daemon }))
} finally {
  clearInterval(chat)
  for (const { socket } of clients) socket.close()
  await pm2('kill')
}
