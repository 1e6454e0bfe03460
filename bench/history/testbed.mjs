import { setTimeout as delay } from 'node:timers/promises'
import { freeTcpPort, LOOPBACK } from '../../build/bench/feed/brokers.js'
import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { Workspace } from '../harness/workspace.mjs'

export const SERVER_NAMES = ['a', 'b', 'c']

const CLIENT = new URL('./client.mjs', import.meta.url)
const THIS_HOST = { address: LOOPBACK, launcher: [] }
/** A member binds the port of its group, and one of those after it. */
const GROUP_PORTS = 16
const START_MS_MAX = 60_000
const POLL_MS = 10

/** Three servers of a system of systems.mjs, and their clients. A host has an `address` and a `launcher`. */
export class Testbed extends Workspace {
  servers = []
  #site

  /** @param keepBytes  the most that the servers must keep */
  constructor(system, keepBytes) {
    super()
    this.system = system
    this.#site = { ...freeGroup(GROUP_PORTS), dir: this.dir, keepBytes, servers: this.servers }
  }

  async startServers(hosts = SERVER_NAMES.map(() => THIS_HOST)) {
    const ports = new Set()
    while (ports.size < 3 * SERVER_NAMES.length) ports.add(await freeTcpPort())
    for (const [i, name] of SERVER_NAMES.entries()) {
      const [clientPort, routePort, httpPort] = [...ports].slice(3 * i)
      this.servers.push({ ...hosts[i], name, dir: `${this.dir}/${name}`, clientPort, routePort, httpPort })
    }
    Object.assign(this.#site, this.system.configure(this.#site))
    for (const server of this.servers) this.#start(server)
  }

  /** Returns a connected process of client.mjs. */
  async addClient({ host = THIS_HOST, isPublisher = false, ...further }) {
    const { library, clientOptions } = this.system
    const options = { ...clientOptions(host.address, this.#site), ...further }
    const client = this.keep(new Forked(CLIENT, { library, options }, host.launcher))
    // A client would wait for a server that could not start.
    const failures = this.servers.map(async ({ process }) => {
      const code = await process.ended
      throw new Error(`a server of ${this.system.title} ended with exit code ${code}: ${process.errors}`)
    })
    await Promise.race([client.ask(['connect', { isPublisher }]), ...failures])
    return client
  }

  /** Stops a server on this host in an orderly way. Returns the time from its next start until it is healthy. */
  async restart(server) {
    server.process.signal('SIGTERM')
    await server.process.ended
    const beginMs = performance.now()
    this.#start(server)
    while (!(await isHealthy(server))) {
      if (performance.now() - beginMs > START_MS_MAX)
        throw new Error(`a server of ${this.system.title} has not become healthy: ${server.process.errors}`)
      await delay(POLL_MS)
    }
    return performance.now() - beginMs
  }

  #start(server) {
    const command = [...server.launcher, ...this.system.command(server, this.#site)]
    server.process = this.run(command, { TUTTI_SECRET: this.#site.secret })
  }
}

/** A server that does not listen yet is not healthy. */
const isHealthy = ({ address, httpPort }) =>
  fetch(`http://${address}:${httpPort}/healthz`).then(
    response => response.arrayBuffer().then(() => response.ok),
    () => false,
  )
