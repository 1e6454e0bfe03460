import { fileURLToPath } from 'node:url'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { BrokerProcess, LOOPBACK, whyNoBroker } from '../../build/bench/feed/brokers.js'
import { keysOf } from '../../build/bench/harness/keys.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { Workspace } from '../harness/workspace.mjs'
import { range, threadMicros } from './cost.mjs'
import { NodeProgram } from './node-program.mjs'

const MAIN = fileURLToPath(new URL('cli/main.js', import.meta.resolve('tutti')))
/** A slow operation can keep the event loop busy for seconds, and nobody is meant to fail. */
const FAILURE_TIMEOUT_MS = 60_000

/** One group on loopback, with the programs and peers of one measurement. The members share this process. */
export class FeatureTestbed extends Workspace {
  #place = freeGroup()

  onStop(stop) {
    this.keep({ stop })
  }

  async member(name, { hasLog, ...options }) {
    const group = await join(this.#place.group, {
      name,
      interface: LOOPBACK,
      port: this.#place.port,
      waiting() {},
      ...(!options.byzantine && { failureTimeoutMs: FAILURE_TIMEOUT_MS }),
      ...(hasLog && { log: { dir: `${this.dir}/${name}` } }),
      ...options,
    })
    this.onStop(() => group.leave())
    return group
  }

  servers(count, options) {
    return Promise.all(range(count).map(i => this.member(`s${i}`, { servers: count, expect: count, ...options })))
  }

  byzantineMembers(count, options) {
    const names = range(count).map(i => `s${i}`)
    return Promise.all(keysOf(names).map((byzantine, i) => this.member(names[i], { byzantine, ...options })))
  }

  async maps(count, options) {
    return Promise.all((await this.servers(count, options)).map(group => ReplicatedMap.open(group, 'main')))
  }

  async buses(count, options) {
    return (await this.servers(count, options)).map(group => new TopicBus(group))
  }

  node(...args) {
    return this.keep(new NodeProgram(args))
  }

  tutti(...args) {
    return this.node(MAIN, ...args)
  }

  /** Starts a command that joins the group. */
  joining(command, ...args) {
    const { group, port } = this.#place
    return this.tutti(command, group, ...args, '--interface', LOOPBACK, '--port', port)
  }

  /**
   * Returns what `measure` returns, or undefined without Redis.
   * @param measure  gets a function that connects a client, and a clock that includes the server
   */
  async withRedis(measure) {
    if (whyNoBroker('Redis') !== undefined) return undefined
    const { Redis } = await import('ioredis')
    const server = this.keep(await BrokerProcess.start('Redis'))
    const connect = () => {
      const client = new Redis(server.port, LOOPBACK)
      this.onStop(() => client.disconnect())
      return client
    }
    return measure(connect, () => threadMicros() + server.cpuMicros)
  }

  async simulation(options) {
    const { Simulation } = await import('tutti/sim')
    const sim = new Simulation({ seed: 1, ...options })
    this.onStop(() => sim.close())
    return sim
  }
}
