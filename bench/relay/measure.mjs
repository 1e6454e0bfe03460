// Requests between two clients on different hosts: directly, through a server of tutti, and through NATS.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Forked } from '../../build/bench/harness/forked.js'
import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { writeCertificate } from '../harness/certificate.mjs'
import { Workspace } from '../harness/workspace.mjs'
import { aptLine } from '../peers/packages.mjs'

export const SETTINGS = { seconds: 1, warmUpSeconds: 12, characters: 200, largeCharacters: 10_000 }

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))
const CLIENT = new URL('../requests/client.mjs', import.meta.url)
const SERVERS = [0, 1, 2]
/** The hosts of the caller and the responder. The switch drops the packets between the second pair. */
const PAIRS = { direct: [3, 4], cut: [5, 6] }
const HOSTS = 7
/** The other systems may keep the processors busy, and nobody is meant to fail. */
const FAILURE_TIMEOUT_MS = 60_000

const tutti = (way, isEncrypted) => ({
  title: `tutti, ${way === 'cut' ? 'relayed' : 'direct'}`,
  library: 'request',
  way,
  isEncrypted,
  start: startTutti,
})
const nats = isEncrypted => ({
  title: 'NATS',
  program: 'nats-server',
  remedy: aptLine(['nats-server']),
  library: 'nats',
  way: 'cut',
  isEncrypted,
  start: startNats,
})

export const SYSTEMS = [true, false].flatMap(is => [tutti('direct', is), tutti('cut', is), nats(is)])

/** Measures the systems in turns until the caller stops. Yields a list of `[system, figures]` for each round. */
export async function* measure(systems, settings) {
  const workspace = new Workspace()
  const lan = Lan.of(HOSTS)
  try {
    // TCP's packets must fit the link too.
    for (const host of lan.hosts) host.sh('ethtool -K eth0 tso off')
    const [one, other] = PAIRS.cut.map(i => lan.hosts[i])
    lan.block([
      [one, other],
      [other, one],
    ])
    const callers = new Map()
    for (const [i, system] of systems.entries()) {
      const options = await system.start({ workspace, lan, port: 7_500 + 100 * i }, system.isEncrypted)
      const clients = ['caller', 'responder'].map((role, end) =>
        workspace.keep(
          new Forked(CLIENT, { library: system.library, options, role }, lan.launcher(PAIRS[system.way][end])),
        ),
      )
      await Promise.all(clients.map(client => client.ask(['connect'])))
      callers.set(system, clients[0])
      // The compiler optimizes a function after many calls, which one request at a time would take long to make.
      await clients[0].ask(['call', { ...settings, inFlight: 100, seconds: settings.warmUpSeconds / 4 }])
      await figuresOf(clients[0], { ...settings, seconds: (settings.warmUpSeconds * 3) / 8 })
    }
    for (;;)
      yield await measureShuffled(callers, async ([system, caller]) => [system, await figuresOf(caller, settings)])
  } finally {
    await workspace.stop()
    lan.remove()
  }
}

async function figuresOf(caller, { seconds, characters, largeCharacters }) {
  const { p50Ms, p99Ms } = await caller.ask(['call', { inFlight: 1, seconds, characters }])
  const large = await caller.ask(['call', { inFlight: 1, seconds, characters: largeCharacters }])
  return { p50Ms, p99Ms, largeP50Ms: large.p50Ms, largeP99Ms: large.p99Ms }
}

/** Starts three `tutti serve`, and returns the options of their clients, which wait for them. */
function startTutti({ workspace, lan, port }, isEncrypted) {
  const group = `bench-${port}`
  const peers = SERVERS.map(i => `${lan.address(i)}:${port}`).join()
  const secret = isEncrypted && randomBytes(32).toString('base64url')
  for (const i of SERVERS) {
    workspace.run(
      [
        ...[...lan.launcher(i), process.execPath, MAIN, 'serve', group, '--name', `server-${i}`],
        ...['--log', `${workspace.dir}/${group}-${i}`, '--port', port, '--peers', peers],
        ...['--failure-timeout-ms', FAILURE_TIMEOUT_MS, ...(secret ? [] : ['--no-secret'])],
      ],
      { TUTTI_SECRET: secret || undefined },
    )
  }
  return { group, join: { voter: false, peers, port, secret, expect: SERVERS.length } }
}

/** Starts one server, which is the shortest way through NATS, and returns the options of its clients. */
async function startNats({ workspace, lan, port }, isEncrypted) {
  const address = lan.address(0)
  const config = `${workspace.dir}/nats-${port}.conf`
  const { cert, key } = isEncrypted ? writeCertificate(workspace.dir, [address]) : {}
  const tls = isEncrypted ? `tls { cert_file: "${cert}", key_file: "${key}" }` : ''
  writeFileSync(config, `listen: ${address}:${port}\n${tls}\n`)
  // It logs to its standard error.
  const server = workspace.run([...lan.launcher(0), 'sh', '-c', `exec nats-server --config ${config} 2>&1`])
  await server.line(/Server is ready/)
  return { url: `nats://${address}:${port}`, ...(isEncrypted && { tls: { caFile: cert } }) }
}
