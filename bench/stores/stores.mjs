// `start(dir, run)` starts a store's servers with `run(command)`, and returns the options of its three clients.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { jetstream } from '@nats-io/jetstream'
import { Kvm } from '@nats-io/kv'
import { connect } from '@nats-io/transport-node'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { aptLine, has } from '../peers/packages.mjs'
import { untilElected } from '../peers/until-elected.mjs'

const HOST = '127.0.0.1'
const NODES = ['a', 'b', 'c']

const tutti = (title, hasLog) => ({
  title,
  library: 'tutti',
  start(dir) {
    const options = { ...freeGroup(), interface: HOST, expect: NODES.length }
    return NODES.map(name => ({ ...options, name, ...(hasLog && { log: { dir: `${dir}/${name}` } }) }))
  },
})

const etcd = {
  title: 'etcd',
  library: 'etcd',
  program: 'etcd',
  remedy: 'micromamba create -p DIR -c conda-forge etcd, and add DIR/bin to PATH',
  async start(dir, run) {
    const [urls, peers] = (await freePorts()).map(ports => ports.map(port => `http://${HOST}:${port}`))
    const cluster = NODES.map((name, i) => `${name}=${peers[i]}`).join()
    const servers = NODES.map((name, i) =>
      run([
        ...['etcd', '--name', name, '--data-dir', `${dir}/${name}`, '--log-outputs', 'stdout'],
        ...['--listen-client-urls', urls[i], '--advertise-client-urls', urls[i]],
        ...['--listen-peer-urls', peers[i], '--initial-advertise-peer-urls', peers[i], '--initial-cluster', cluster],
      ]),
    )
    await Promise.all(servers.map(server => server.line(/ready to serve client requests/)))
    return urls.map(url => ({ url }))
  },
}

const nats = {
  title: 'NATS KV',
  library: 'nats',
  program: 'nats-server',
  remedy: aptLine(['nats-server']),
  async start(dir, run) {
    const [ports, peers] = await freePorts()
    const [urls, routes] = [ports, peers].map(each => each.map(port => `nats://${HOST}:${port}`))
    for (const [i, name] of NODES.entries())
      run([
        ...['nats-server', '--name', name, '--addr', HOST, '--port', ports[i], '--jetstream'],
        ...['--store_dir', `${dir}/${name}`, '--cluster_name', 'bench', '--cluster', routes[i], '--routes', routes],
      ])
    for (const url of urls) await untilElected(() => createBucket(url))
    return urls.map(url => ({ url }))
  },
}

const redis = {
  title: 'Redis',
  library: 'redis',
  program: 'redis-server',
  remedy: aptLine(['redis-server']),
  async start(dir, run) {
    const [[port]] = await freePorts()
    const server = run(['redis-server', '--bind', HOST, '--port', port, '--save', '', '--dir', dir])
    await server.line(/Ready to accept connections/)
    return NODES.map(() => ({ url: `redis://${HOST}:${port}` }))
  },
}

/** Stores with similar guarantees are neighbours, so that they run under similar conditions. */
export const STORES = { logged: tutti('tutti with logs', true), etcd, tutti: tutti('tutti', false), nats, redis }

/** Throws an error that tells how to install the servers that are missing. */
export function requireServers(stores) {
  const missing = stores.filter(({ program }) => program !== undefined && !has(program))
  if (missing.length > 0)
    throw new Error(missing.map(({ program, remedy }) => `${program} is not on PATH. Run ${remedy}`).join('\n'))
}

export function labelOf({ title, program }) {
  if (program === undefined) return title
  return `${title} ${/\d+\.\d+\.\d+/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }))[0]}`
}

/** The bucket is in memory, like a map without logs. */
async function createBucket(url) {
  const connection = await connect({ servers: url })
  try {
    await new Kvm(jetstream(connection, { timeout: 500 })).create('bench', {
      replicas: NODES.length,
      storage: 'memory',
    })
  } finally {
    await connection.close()
  }
}

/** For each node, a port for its clients and one for its peers. */
async function freePorts() {
  const servers = [...NODES, ...NODES].map(() => createServer().listen(0, HOST))
  await Promise.all(servers.map(server => once(server, 'listening')))
  const ports = servers.map(server => server.address().port)
  await Promise.all(servers.map(server => once(server.close(), 'close')))
  return [ports.slice(0, NODES.length), ports.slice(NODES.length)]
}
