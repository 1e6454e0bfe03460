import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { type AddressInfo, createServer } from 'node:net'
import { resolve } from 'node:path'
import { forget, removeAtEnd } from '../harness/namespaces/teardown.js'
import { findProgram } from '../harness/programs.js'

export type BrokerName = 'NATS' | 'Redis'

interface BrokerKind {
  /** The server, whose package has the same name in Debian. */
  readonly program: string
  readonly argumentsFor: (port: string) => string[]
  /** What the server prints when it listens. */
  readonly ready: RegExp
  /** The npm package of its client, which tutti does not depend on. */
  readonly client: string
}

export const LOOPBACK = '127.0.0.1'
const START_MS_MAX = 30_000

const KINDS: Record<BrokerName, BrokerKind> = {
  NATS: {
    program: 'nats-server',
    argumentsFor: port => ['--addr', LOOPBACK, '--port', port],
    ready: /Server is ready/,
    client: '@nats-io/transport-node',
  },
  Redis: {
    program: 'redis-server',
    // With the default file name, it would load a dump that happens to be in the current directory.
    argumentsFor: port => ['--bind', LOOPBACK, '--port', port, '--save', '', '--dbfilename', `tutti-bench-${port}.rdb`],
    ready: /Ready to accept connections/i,
    client: 'ioredis',
  },
}

export const BROKER_NAMES = Object.keys(KINDS) as readonly BrokerName[]

/** The reason why this broker cannot be measured here, with the remedy, or undefined. */
export function whyNoBroker(name: BrokerName): string | undefined {
  if (!existsSync('/proc/self/schedstat')) return "reading its server's CPU time needs the /proc of Linux"
  const { program, client } = KINDS[name]
  const reasons = [
    ...(findProgram(program) ? [] : [`${program} is not installed (Debian: apt-get install ${program})`]),
    ...(findClient(name) ? [] : [`its client is not installed (in this directory: npm install ${client})`]),
  ]
  return reasons.length > 0 ? reasons.join('; ') : undefined
}

/** The version of the installed server, if it tells one. */
export function brokerVersion(name: BrokerName): string | undefined {
  const program = findProgram(KINDS[name].program)
  return program && /\d+\.\d+\.\d+/.exec(spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout)?.[0]
}

/** The path of the client's module, from the current directory or else from tutti's. */
export function findClient(name: BrokerName): string | undefined {
  for (const from of [resolve('package.json'), import.meta.url]) {
    try {
      return createRequire(from).resolve(KINDS[name].client)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    }
  }
  return undefined
}

/** A server on loopback. It ends with this process, at the latest. */
export class BrokerProcess {
  readonly port: number
  readonly #process: ChildProcess

  static async start(name: BrokerName): Promise<BrokerProcess> {
    const obstacle = whyNoBroker(name)
    if (obstacle !== undefined) throw new Error(`${name} cannot be measured: ${obstacle}`)
    const broker = new BrokerProcess(KINDS[name], await freeTcpPort())
    try {
      await broker.#untilReady(KINDS[name])
      return broker
    } catch (error) {
      broker.remove()
      throw error
    }
  }

  private constructor({ program, argumentsFor }: BrokerKind, port: number) {
    this.port = port
    this.#process = spawn(findProgram(program)!, argumentsFor(String(port)), { stdio: ['ignore', 'pipe', 'pipe'] })
    removeAtEnd(this)
  }

  /** Of all its threads. The time in /proc/PID/stat has steps of 10 ms, which are too coarse here. */
  get cpuMicros(): number {
    const threads = `/proc/${this.#process.pid}/task`
    const nanosOf = (id: string): number => Number.parseInt(readFileSync(`${threads}/${id}/schedstat`, 'utf8'), 10)
    return readdirSync(threads).reduce((sum, id) => sum + nanosOf(id), 0) / 1_000
  }

  stop(): void {
    this.remove()
  }

  remove(): void {
    forget(this)
    this.#process.kill('SIGKILL')
  }

  #untilReady({ program, ready }: BrokerKind): Promise<void> {
    return new Promise((resolve, reject) => {
      let output = ''
      const fail = (): void => reject(new Error(`${program} has not started: ${output.trim().split('\n').at(-1)}`))
      for (const stream of [this.#process.stdout!, this.#process.stderr!]) {
        stream.on('data', chunk => {
          output += chunk
          if (ready.test(output)) resolve()
        })
      }
      this.#process.on('error', reject).on('close', fail)
      setTimeout(fail, START_MS_MAX).unref()
    })
  }
}

export async function freeTcpPort(): Promise<number> {
  const server = createServer().listen(0, LOOPBACK)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}
