import { randomBytes } from 'node:crypto'
import { chownSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { LanCluster } from '../harness/lan-cluster.mjs'
import { asNobodyIn, NOBODY } from '../harness/nobody.mjs'
import { CLIENT_PORT } from './systems.mjs'

const CLIENT = fileURLToPath(new URL('client.mjs', import.meta.url))
/** As under a service manager, a server is killed if it is still running this long after SIGTERM. */
const STOP_MS_MAX = 10_000

/** Three hosts on a switch, each with a server of one system and a client that writes all the time. */
export class OutageCluster extends LanCluster {
  #system

  constructor(system) {
    super()
    this.#system = system
    writeFileSync(`${this.dir}/secret`, randomBytes(32).toString('hex'))
    for (const path of [this.dir, `${this.dir}/secret`]) chownSync(path, NOBODY, NOBODY)
    for (const server of this.servers)
      server.client = this.runOn(server.host, [process.execPath, CLIENT, server.name, CLIENT_PORT])
  }

  get running() {
    return this.servers.filter(({ process }) => process !== undefined)
  }

  /** The confirmed writes of these servers so far, each with `key`, `beginMs` and `endMs`. */
  writes(servers = this.servers) {
    const lines = servers.flatMap(({ client }) => client.lines).filter(({ line }) => line.startsWith('{"key"'))
    return lines.map(({ line }) => JSON.parse(line))
  }

  /** Asks a server for its 'keys', or whether it 'isLeader'. Resolves with null if it gives no answer. */
  async ask({ client }, query) {
    const from = client.lines.length
    client.tell(query)
    return JSON.parse((await client.line(/^\{"answer"/, from)).line).answer
  }

  boot(...servers) {
    this.setPorts(servers, 'master br0')
    for (const server of servers) {
      const command = this.#system.command(server, this.servers)
      server.process = this.runOn(server.host, [...asNobodyIn(this.dir), ...command])
    }
  }

  /** The hosts fall silent first, so that no other host learns that their processes have ended. */
  async cutPower(...servers) {
    this.setPorts(servers, 'nomaster')
    const processes = servers.map(({ process }) => process)
    for (const server of servers) server.process = undefined
    await Promise.all(processes.map(process => process.stop()))
  }

  async shutDown(server) {
    server.process.signal('SIGTERM')
    await Promise.race([server.process.ended, delay(STOP_MS_MAX, undefined, { ref: false })])
    await this.cutPower(server)
  }

  /** While the switch is 'down', the hosts have no carrier. */
  setSwitch(state) {
    this.setPorts(this.servers, state)
    if (state === 'down' && this.servers.some(({ host }) => host.sh('ip link show eth0').includes('LOWER_UP')))
      throw new Error('a host still has its carrier')
  }
}
