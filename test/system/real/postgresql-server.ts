import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { vi } from 'vitest'
import { freePort } from '../../ports.js'

const ROOT = '/usr/lib/postgresql'
const bin = (existsSync(ROOT) ? readdirSync(ROOT) : [])
  .map(version => join(ROOT, version, 'bin'))
  .find(dir => existsSync(join(dir, 'initdb')))

export const hasPostgres = bin !== undefined

/** Debian's PostgreSQL on loopback, with its data in a temporary directory. */
export class PostgresServer {
  readonly #dir = mkdtempSync(join(tmpdir(), 'tutti-postgresql-'))
  /** PostgreSQL does not run as root. */
  readonly #user = process.getuid!() === 0 ? { uid: idOf('-u'), gid: idOf('-g') } : undefined
  #port = 0
  #stop = async (_signal: NodeJS.Signals): Promise<void> => {}

  constructor() {
    if (this.#user !== undefined) chownSync(this.#dir, this.#user.uid, this.#user.gid)
    const args = ['-D', this.#dir, '-U', 'test', '--auth=trust', '--no-sync', '--no-locale', '-E', 'UTF8']
    execFileSync(join(bin!, 'initdb'), args, { ...this.#user, cwd: this.#dir })
  }

  get port(): number {
    return this.#port
  }

  url(database: string, user = 'test', port = this.#port): string {
    return `postgres://${user}@127.0.0.1:${port}/${database}`
  }

  /** Starts the server, or restarts it. SIGQUIT stops it like a crash. */
  async start(preparedMax: number, stopSignal: NodeJS.Signals = 'SIGINT'): Promise<void> {
    await this.#stop(stopSignal)
    this.#port ||= freePort()
    const args = [
      '-D',
      this.#dir,
      '-h',
      '127.0.0.1',
      '-p',
      `${this.#port}`,
      '-k',
      '',
      '-F',
      `--max_prepared_transactions=${preparedMax}`,
    ]
    const server = spawn(join(bin!, 'postgres'), args, { ...this.#user, cwd: this.#dir, stdio: 'ignore' })
    const exited = once(server, 'exit')
    this.#stop = async signal => {
      server.kill(signal)
      await exited
    }
    await vi.waitFor(() => this.query('postgres', 'SELECT'), { timeout: 30_000 })
  }

  async query(database: string, text: string): Promise<Record<string, unknown>[]> {
    const client = new pg.Client(this.url(database))
    await client.connect()
    return (await client.query(text).finally(() => client.end())).rows
  }

  async remove(): Promise<void> {
    await this.#stop('SIGQUIT')
    rmSync(this.#dir, { recursive: true })
  }
}

const idOf = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
