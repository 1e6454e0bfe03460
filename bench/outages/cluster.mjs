import { randomBytes } from 'node:crypto'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { forget, removeAtEnd } from '../../build/bench/harness/namespaces/teardown.js'
import { LineProcess } from '../peers/line-process.mjs'
import { CLIENT_PORT } from './systems.mjs'

const NAMES = ['a', 'b', 'c']
const CLIENT = fileURLToPath(new URL('client.mjs', import.meta.url))
/** As under a service manager, a server is killed if it is still running this long after SIGTERM. */
const STOP_MS_MAX = 10_000
/** The servers run as this user, because root may exceed the system's limits for socket buffers. */
const NOBODY = 65_534
const AS_NOBODY = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']

/** Three hosts on a switch, each with a server of one system and a client that writes all the time. */
export class OutageCluster {
  #system
  #lan = Lan.of(NAMES.length)
  #dir = mkdtempSync(`${tmpdir()}/tutti-outages-`)
  #files = { remove: () => rmSync(this.#dir, { recursive: true, force: true, maxRetries: 5 }) }

  constructor(system) {
    removeAtEnd(this.#files)
    this.#system = system
    writeFileSync(`${this.#dir}/secret`, randomBytes(32).toString('hex'))
    for (const path of [this.#dir, `${this.#dir}/secret`]) chownSync(path, NOBODY, NOBODY)
    this.servers = NAMES.map((name, i) => {
      const host = this.#lan.hosts[i]
      const client = new LineProcess([...host.launcher, process.execPath, CLIENT, name, CLIENT_PORT])
      return { name, host, client, address: this.#lan.address(i), process: undefined }
    })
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
    this.#setPorts(servers, 'master br0')
    for (const server of servers) {
      const launcher = [...server.host.launcher, ...AS_NOBODY, 'env', '-C', this.#dir]
      const command = [...launcher, ...this.#system.command(server, this.servers)]
      server.process = new LineProcess(command, { NO_PROXY: '*' })
    }
  }

  /** The hosts fall silent first, so that no other host learns that their processes have ended. */
  async cutPower(...servers) {
    this.#setPorts(servers, 'nomaster')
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
    this.#setPorts(this.servers, state)
    if (state === 'down' && this.servers.some(({ host }) => host.sh('ip link show eth0').includes('LOWER_UP')))
      throw new Error('a host still has its carrier')
  }

  async remove() {
    const processes = [...this.running.map(({ process }) => process), ...this.servers.map(({ client }) => client)]
    await Promise.all(processes.map(process => process.stop()))
    this.#lan.remove()
    forget(this.#files)
    this.#files.remove()
  }

  #setPorts(servers, setting) {
    this.#lan.switch.sh(...servers.map(({ host }) => `ip link set ${this.#lan.portOf(host)} ${setting}`))
  }
}
