import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { Workspace } from '../harness/workspace.mjs'

const SERVER = new URL('./server.mjs', import.meta.url)
const CLI = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))
const PORTS = 16

export const WRITES_PER_SECOND = 200

export const ask = (servers, ...command) => Promise.all(servers.map(server => server.ask(command)))

/** Three servers with one state. Two of them stay healthy and write; the third is restarted or stalled. */
export class Cluster extends Workspace {
  #settings

  constructor(kind, size) {
    super()
    this.#settings = { ...freeGroup(PORTS), dir: this.dir, kind, size }
    writeFileSync(`${this.dir}/secret`, randomBytes(32).toString('hex'), { mode: 0o600 })
    this.healthy = [this.#start('a'), this.#start('b')]
    this.third = this.#start('c')
  }

  get servers() {
    return [...this.healthy, this.third]
  }

  async fill() {
    await ask(this.servers, 'open')
    await this.healthy[0].ask(['fill'])
    await ask(this.servers, 'awaitMembers', 3)
    await ask(this.servers, 'checkpoint')
    await ask(this.healthy, 'keepWriting', WRITES_PER_SECOND / this.healthy.length)
  }

  /** The new process has not joined yet. */
  async replaceThird({ keepsDisk }) {
    await this.third.ask(['leave'])
    await this.third.stop()
    if (!keepsDisk) rmSync(`${this.dir}/c`, { recursive: true })
    this.third = this.#start('c')
  }

  tutti(command, ...args) {
    const { group, port, dir } = this.#settings
    const network = ['--interface', '127.0.0.1', '--peers', '127.0.0.1', '--port', port]
    const options = [...network, '--secret-file', `${dir}/secret`, '--timeout', 120]
    return promisify(execFile)(process.execPath, [CLI, command, group, ...args, ...options])
  }

  #start(name) {
    return this.keep(new Forked(SERVER, { ...this.#settings, name }))
  }
}
