// A process of measure.mjs and of bench/relay: the caller or the responder of one system.
import { latencyOf } from '../../build/bench/harness/figures.js'

const { library, role, options } = JSON.parse(process.argv[2])
const echo = ({ id, text }) => ({ id, text })

async function joined() {
  const { join } = await import('tutti')
  return join(options.group, { name: role, expect: 2, waiting() {}, ...options.join })
}

/** Each function starts the responder, or returns a function that makes one request. */
const CLIENTS = {
  async request() {
    const { TopicBus } = await import('tutti/bus')
    const bus = new TopicBus(await joined())
    if (role === 'caller') return request => bus.request('echo.one', request)
    bus.respond('echo.*', echo)
  },
  async ask() {
    const group = await joined()
    if (role === 'caller') return async request => (await group.ask('responder', JSON.stringify(request))).json()
    group.on('request', request => request.reply(JSON.stringify(echo(request.json()))))
  },
  async nats() {
    const { connect } = await import('@nats-io/transport-node')
    // Without this option, the client captures a stack trace for each request.
    const connection = await connect({ servers: options.url, tls: options.tls, noAsyncTraces: true })
    if (role === 'caller')
      return async request =>
        (await connection.request('echo.one', JSON.stringify(request), { timeout: 10_000 })).json()
    const callback = (_, message) => message.respond(JSON.stringify(echo(message.json())))
    connection.subscribe('echo.*', { queue: 'echo', callback })
    await connection.flush()
  },
}

let request

const commands = {
  async connect() {
    request = await CLIENTS[library]()
  },
  async call({ inFlight, seconds, characters }) {
    const text = 'x'.repeat(characters)
    const times = []
    const beginMs = performance.now()
    const endMs = beginMs + seconds * 1_000
    const callInTurn = async () => {
      for (let id = 0, startMs = beginMs; startMs < endMs; id++) {
        if ((await request({ id, text })).id !== id) throw new Error('the reply belongs to another request')
        const nowMs = performance.now()
        times.push(nowMs - startMs)
        startMs = nowMs
      }
    }
    await Promise.all(Array.from({ length: inFlight }, callInTurn))
    const perSecond = (1_000 * times.length) / (performance.now() - beginMs)
    return { perSecond, ...latencyOf(Float64Array.from(times)) }
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
