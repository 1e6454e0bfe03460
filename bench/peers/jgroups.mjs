import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from '../../build/bench/harness/ports.js'
import { LineProcess } from './line-process.mjs'
import { measure } from './measure.mjs'
import { has } from './packages.mjs'

const DEBIAN_JAR = '/usr/share/java/jgroups.jar'
const JAR = resolve(process.env.JGROUPS_JAR || DEBIAN_JAR)
/** Protocol stacks in the jar. */
const STACKS = { fifo: 'udp.xml', total: 'sequencer.xml' }
/** By major version: changes to the stacks, and system properties, for small datagrams and early retransmissions. */
const TUNING = {
  2: {
    changes: [
      [/max_bundle_size="\w+"/, 'max_bundle_size="1400"'],
      [/frag_size="\w+"/, 'frag_size="1300"'],
      [/(NAKACK[^>]*?retransmit_timeout=)"[\d,]+"/, '$1"50,100,200"'],
    ],
    properties: {},
  },
  5: {
    changes: [
      [/<FRAG2[^>]*>/, '<FRAG2 frag_size="1300"/>'],
      [/<pbcast\.NAKACK2[^>]*>/, '<pbcast.NAKACK2 xmit_interval="50"/>'],
      // Messages to the sequencer and the credits of flow control are unicasts.
      [/<UNICAST3[^>]*>/, '<UNICAST3 xmit_interval="50"/>'],
    ],
    properties: { 'jgroups.bundler.max_size': 1400 },
  },
}

export const javaVersion = () => /\d[\d.]*/.exec(execFileSync('java', ['--version'], { encoding: 'utf8' }))[0]

export class JGroups {
  name = 'jgroups'
  packages = [...(JAR === DEBIAN_JAR ? ['libjgroups-java'] : []), 'default-jdk-headless']
  orders = ['fifo', 'total']
  places = ['loopback', 'namespaces']
  #isTuned
  #tuning
  #folder

  constructor(isTuned = false) {
    this.#isTuned = isTuned
  }

  get isInstalled() {
    return (JAR !== DEBIAN_JAR || existsSync(JAR)) && has('java') && has('javac') && has('jar')
  }

  version() {
    return execFileSync('java', ['-cp', JAR, 'org.jgroups.Version'], { encoding: 'utf8' }).match(/\d[\w.]+/)?.[0]
  }

  prepare(folder) {
    if (!existsSync(JAR)) throw new Error(`JGROUPS_JAR: there is no file ${JAR}`)
    this.#folder = folder
    const version = this.version()
    const major = version.split('.')[0]
    this.#tuning = TUNING[major]
    if (this.#tuning === undefined) throw new Error(`JGroups ${version} is not supported, only 2.x and 5.x`)
    this.name = `jgroups ${version}${this.#isTuned ? ', tuned' : ''}`
    const sources = ['JGroupsMember.java', `jgroups-${major}/GroupChannel.java`]
    const paths = sources.map(file => fileURLToPath(new URL(file, import.meta.url)))
    execFileSync('javac', ['-cp', JAR, '-d', folder, ...paths])
    execFileSync('jar', ['xf', JAR, ...Object.values(STACKS)], { cwd: folder })
    for (const file of Object.values(STACKS)) {
      const stack = readFileSync(join(folder, file), 'utf8')
      const tuned = this.#tuning.changes.reduce((text, [from, to]) => text.replace(from, to), stack)
      writeFileSync(join(folder, `tuned-${file}`), tuned)
    }
  }

  /** Returns the processes of a group. */
  start(shape, order, hosts) {
    const port = freePort()
    const folder = this.#folder
    const stack = join(folder, `${this.#isTuned ? 'tuned-' : ''}${STACKS[order]}`)
    return Array.from({ length: shape.members }, (_, i) => {
      const options = {
        'java.net.preferIPv4Stack': true,
        'jgroups.bind_addr': hosts?.address(i) ?? '127.0.0.1',
        'jgroups.udp.mcast_addr': '239.77.2.1',
        'jgroups.udp.mcast_port': port,
        ...(this.#isTuned ? this.#tuning.properties : {}),
      }
      const flags = Object.entries(options).map(([name, value]) => `-D${name}=${value}`)
      const java = ['java', '-Xmx1g', ...flags, '-cp', `${JAR}:${folder}`, 'JGroupsMember']
      const command = [...(hosts?.launcher(i) ?? []), ...java, stack, 'bench', shape.members, shape.bytes]
      return new LineProcess(command.map(String))
    })
  }

  async run(shape, order, periods, hosts) {
    const members = this.start(shape, order, hosts).map(member => ({ member, helpers: [] }))
    try {
      return await measure(shape, members, periods)
    } finally {
      await Promise.all(members.map(({ member }) => member.stop()))
    }
  }
}
