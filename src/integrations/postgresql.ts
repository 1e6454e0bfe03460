import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import pg, { type ClientBase, type Pool, type PoolClient, type PoolConfig } from 'pg'
import { TuttiError } from 'tutti'
import type { Participant, Transaction } from 'tutti/transactions'
import { abortable, deferred } from '../async.js'

/** Runs the statements of a part in an open database transaction, which it must not end. Throwing votes no. */
export type Work<Part> = (client: ClientBase, part: Part, tx: Transaction) => unknown

export interface PostgresParticipant<Part> extends Required<Participant<Part>> {
  /** Closes the connections. Call it after the transactions are closed, or the member has left. */
  close(): Promise<void>
}

const UNDEFINED_OBJECT = '42704'
/** Another session is still preparing or finishing the transaction. */
const BUSY = '55000'
const UNIQUE_VIOLATION = '23505'
const ATTEMPTS_MAX = 50
const RETRY_MS = 20
const ABORTS_PER_PRUNING = 1_000

/**
 * A PostgreSQL database as a participant, through PREPARE TRANSACTION.
 * @param connection  a connection string, or the options of a `pg.Pool`
 */
export function postgres<Part = unknown>(connection: string | PoolConfig, work: Work<Part>): PostgresParticipant<Part> {
  const config = typeof connection === 'string' ? { connectionString: connection } : connection
  if (!connection || typeof config !== 'object' || 'query' in config)
    throw new TuttiError('ERR_TUTTI_OPTION', 'postgres opens its own pool: pass a connection string or pool options')
  if (typeof work !== 'function')
    throw new TuttiError('ERR_TUTTI_OPTION', 'postgres needs a function that runs the statements of a part')
  if (config.max !== undefined && !(config.max >= 2))
    throw new TuttiError('ERR_TUTTI_OPTION', 'max must be at least 2: a part can wait for the commit of an earlier one')
  return new Database(new pg.Pool({ connectionTimeoutMillis: 10_000, allowExitOnIdle: true, ...config }), work)
}

/**
 * T8: the PREPARE TRANSACTION of a crashed or paused process can reach the server after its successor's `abort`. So each
 * transaction holds an advisory lock from its first statement to its outcome, and `abort` writes a tombstone under that
 * lock. Whatever began earlier has ended by then, and whatever begins later collides with the tombstone.
 */
class Database<Part> implements PostgresParticipant<Part> {
  readonly #pool: Pool
  readonly #work: Work<Part>
  /** Resolves when all earlier parts have their locks. Taking them in one order everywhere rules out deadlocks. */
  #turn: Promise<unknown> = Promise.resolve()
  #closing: Promise<void> | undefined
  #aborts = 0

  constructor(pool: Pool, work: Work<Part>) {
    this.#pool = pool
    this.#work = work
    // Without listeners a broken connection ends the process. Its queries reject too, and the pool replaces it.
    pool.on('error', () => {})
    pool.on('connect', client => client.on('error', () => {}))
  }

  async recover(scope: string): Promise<string[]> {
    const [{ slots, tombstones }] = (
      await this.#pool.query(
        "SELECT current_setting('max_prepared_transactions') AS slots, to_regclass('tutti_aborted') AS tombstones",
      )
    ).rows
    if (slots === '0')
      throw new TuttiError(
        'ERR_TUTTI_OPTION',
        'the PostgreSQL server has max_prepared_transactions = 0: run ALTER SYSTEM SET max_prepared_transactions = 100, and restart it',
      )
    // The lock is for participants that share the database: concurrent CREATE TABLE IF NOT EXISTS can fail.
    if (tombstones === null)
      await this.#pool.query(`SELECT pg_advisory_xact_lock(${lockOf('tutti_aborted')});
        CREATE TABLE IF NOT EXISTS tutti_aborted (gid text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now())`)
    const prefix = gidOf({ scope, id: '' })
    const { rows } = await this.#pool.query<{ gid: string }>(
      'SELECT gid FROM pg_prepared_xacts WHERE database = current_database() AND starts_with(gid, $1) ORDER BY prepared',
      [prefix],
    )
    return rows.map(({ gid }) => gid.slice(prefix.length))
  }

  async prepare(part: Part, tx: Transaction): Promise<void> {
    const earlier = this.#turn
    const locked = deferred<void>()
    this.#turn = earlier.then(() => locked.promise)
    let client: PoolClient | undefined
    let isReusable = false
    try {
      await abortable(earlier, tx.signal)
      client = await this.#pool.connect()
      await abortable(this.#hold(client, part, tx, locked.resolve), tx.signal)
      isReusable = true
    } finally {
      locked.resolve()
      // After a failure `work` may still use the client. Closing it rolls back, and makes such statements fail.
      client?.release(!isReusable)
    }
  }

  async commit(tx: Transaction): Promise<void> {
    await this.#finish('COMMIT', gidOf(tx))
  }

  async abort(tx: Transaction): Promise<void> {
    const gid = gidOf(tx)
    const lock = lockOf(gid)
    if (this.#aborts++ % ABORTS_PER_PRUNING === 0)
      await this.#pool.query("DELETE FROM tutti_aborted WHERE at < now() - interval '7 days'")
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      await this.#finish('ROLLBACK', gid)
      const { rowCount } = await this.#pool.query(
        `INSERT INTO tutti_aborted (gid) SELECT $1 WHERE pg_try_advisory_xact_lock($2)
         ON CONFLICT (gid) DO UPDATE SET at = now()`,
        [gid, lock],
      )
      if (rowCount === 1) return
      // The session of a dead host would keep its locks until TCP gives up.
      await this.#pool.query(
        `SELECT pg_terminate_backend(pid) FROM pg_locks
         WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = $1
           AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`,
        [lock],
      )
      await sleep(RETRY_MS)
    }
    throw new Error(`a PostgreSQL session still runs ${gid}`)
  }

  close(): Promise<void> {
    this.#closing ??= this.#pool.end()
    return this.#closing
  }

  async #hold(client: PoolClient, part: Part, tx: Transaction, locked: () => void): Promise<void> {
    const gid = gidOf(tx)
    // PREPARE TRANSACTION and lists of statements take no parameters.
    const literal = pg.escapeLiteral(gid)
    // Unlike a SELECT, the unique index finds a tombstone at every isolation level.
    await client
      .query(`BEGIN; SELECT pg_advisory_xact_lock(${lockOf(gid)});
        INSERT INTO tutti_aborted (gid) VALUES (${literal}); DELETE FROM tutti_aborted WHERE gid = ${literal}`)
      .catch(error => {
        throw error.code === UNIQUE_VIOLATION ? new Error(`transaction ${tx.id} has aborted already`) : error
      })
    await this.#work(client, part, tx)
    locked()
    const { command } = await client.query(`PREPARE TRANSACTION ${literal}`)
    // In a failed transaction, or outside of one, the server answers ROLLBACK and reports no error.
    if (command !== 'PREPARE') throw new Error('a statement of the part failed or ended the database transaction')
  }

  async #finish(verb: 'COMMIT' | 'ROLLBACK', gid: string): Promise<void> {
    const client = await this.#pool.connect()
    let isBroken = false
    try {
      await client.query(`${verb} PREPARED ${pg.escapeLiteral(gid)}`)
    } catch (error) {
      // It was finished before, or never prepared. For a busy one, `abort` finds the lock taken and tries again.
      const { code } = error as { code?: string }
      isBroken = code !== UNDEFINED_OBJECT && !(code === BUSY && verb === 'ROLLBACK')
      if (isBroken) throw error
    } finally {
      client.release(isBroken)
    }
  }
}

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()

/** The databases of a server share these identifiers, so each participant has a prefix of its own. */
const gidOf = ({ scope, id }: Pick<Transaction, 'scope' | 'id'>): string =>
  `tutti:${digestOf(scope).toString('hex', 0, 8)}:${id}`

const lockOf = (gid: string): string => String(digestOf(gid).readBigUInt64BE() >> 1n)
