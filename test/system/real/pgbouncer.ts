import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { onTestFinished, vi } from 'vitest'
import { freePort } from '../../ports.js'
import type { PostgresServer } from './postgresql-server.js'

const PROGRAM = '/usr/sbin/pgbouncer'

export const hasPgBouncer = existsSync(PROGRAM)

/** Runs Debian's PgBouncer on loopback until the test ends, for the roles `test` and `app`. Resolves with its port. */
export async function startPgBouncer(server: PostgresServer, mode: string, poolSize: number): Promise<number> {
  const [dir, port] = [mkdtempSync(join(tmpdir(), 'tutti-pgbouncer-')), freePort()]
  chmodSync(dir, 0o755)
  writeFileSync(join(dir, 'users'), '"test" ""\n"app" ""\n')
  writeFileSync(
    join(dir, 'pgbouncer.ini'),
    `[databases]\n* = host=127.0.0.1 port=${server.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = ${port}
unix_socket_dir =\nauth_type = trust\nauth_file = users\npool_mode = ${mode}\ndefault_pool_size = ${poolSize}
server_login_retry = 0.1\n`,
  )
  // It does not run as root.
  const user = process.getuid!() === 0 ? ['--user', 'postgres'] : []
  const child = spawn(PROGRAM, [...user, 'pgbouncer.ini'], { cwd: dir, stdio: 'ignore' })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await exited
    rmSync(dir, { recursive: true })
  })
  await vi.waitFor(
    async () => {
      const client = new pg.Client(server.url('postgres', 'test', port))
      await client.connect()
      await client.end()
    },
    { timeout: 30_000 },
  )
  return port
}
