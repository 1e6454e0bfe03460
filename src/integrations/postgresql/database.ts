// Rules such as T8 are defined in docs/internals/commit.md.

import { setTimeout as sleep } from 'node:timers/promises'
import pg, { type ClientBase, type PoolClient } from 'pg'
import { TuttiError } from 'tutti'
import { HeuristicError, type Participant, type Transaction } from 'tutti/transactions'
import { abortable } from '../../base/async.js'
import { type Connections, codeOf, INSUFFICIENT_PRIVILEGE } from './connections.js'
import { gidOf, lockOf } from './identifiers.js'
import { PartClient } from './part-client.js'
import { Pruner } from './pruner.js'
import { inspect, type Schema } from './schema.js'
import { Turns } from './turns.js'

/**
 * Runs the statements of a part inside a database transaction, which it must not end. To vote no, throw an error or
 * return `false`.
 */
export type Work<Part> = (client: ClientBase, part: Part, tx: Transaction) => unknown

export interface PostgresParticipant<Part> extends Participant<Part> {
  recover(scope: string): Iterable<string> | Promise<Iterable<string>>
  /** Closes the connections. Call it after the transactions are closed, or the member has left. */
  close(): Promise<void>
}

const UNDEFINED_OBJECT = '42704'
/** Another session is still preparing or finishing the transaction. */
const BUSY = '55000'
const UNIQUE_VIOLATION = '23505'
const IN_FAILED_TRANSACTION = '25P02'
const ATTEMPTS_MAX = 50
const RETRY_MS = 20

/**
 * T8: the PREPARE TRANSACTION of a crashed or paused process can reach the server after its successor's `abort`. So
 * each transaction holds an advisory lock from its first statement to its outcome, and `abort` writes a tombstone under
 * that lock. Whatever began earlier has ended by then, and whatever begins later collides with the tombstone.
 *
 * T15: a part that is no longer prepared was finished by an earlier attempt, or else by an operator or a failover. Each
 * part inserts a marker, which exists exactly if the part has committed.
 */
export class Database<Part> implements PostgresParticipant<Part> {
  readonly #connections: Connections
  readonly #work: Work<Part>
  readonly #pruner: Pruner
  #schema: Schema | undefined
  #turns: Turns | undefined
  /**
   * The ids of the open parts that this process has prepared, during a participant's first run with markers only. Other
   * parts may have been prepared by an earlier release, which could run without the table of markers.
   */
  #marked: Set<string> | undefined

  constructor(connections: Connections, work: Work<Part>) {
    this.#connections = connections
    this.#work = work
    this.#pruner = new Pruner(connections)
  }

  get resource(): string | undefined {
    return this.#schema?.identity
  }

  async recover(scope: string): Promise<string[]> {
    this.#schema = await inspect(this.#connections)
    const prefix = gidOf({ scope, id: '' })
    if (await this.#recordFirstRun(this.#schema, prefix)) this.#marked = new Set()
    const rows = await this.#connections.transaction<{ gid: string }>(
      `SELECT gid FROM pg_prepared_xacts
       WHERE database = current_database() AND starts_with(gid, ${pg.escapeLiteral(prefix)}) ORDER BY prepared`,
    )
    return rows.map(({ gid }) => gid.slice(prefix.length))
  }

  async prepare(part: Part, tx: Transaction): Promise<void> {
    const turns = this.#turnsOf(tx)
    const turn = turns.take()
    let connection: PoolClient | undefined
    let client: PartClient | undefined
    let isReusable = false
    try {
      await abortable(
        turn.begun.then(() => turns.rolledBack),
        tx.signal,
      )
      const schema = await this.#inspected()
      const own = await this.#connections.connect()
      connection = own
      client = new PartClient(own, isolation => this.#begin(own, schema, tx, isolation))
      await abortable(this.#lock(own, client, part, tx), tx.signal)
      turn.end()
      // Only the role that has prepared a transaction may finish it, and a plain SET outlasts the transaction.
      const text = `${schema.restore}; PREPARE TRANSACTION ${pg.escapeLiteral(gidOf(tx))}`
      await abortable(this.#connections.send(own, text), tx.signal)
      isReusable = true
      this.#marked?.add(tx.id)
      this.#pruner.prune(schema, tx.scope)
    } finally {
      turn.end()
      client?.end()
      // After a failure a statement may still be running. Closing the connection rolls back.
      connection?.release(!isReusable)
    }
  }

  async commit(tx: Transaction): Promise<void> {
    const gid = gidOf(tx)
    const wasPrepared = await this.#finish('COMMIT', gid, [UNDEFINED_OBJECT])
    const hasMarker = this.#marked?.has(tx.id) ?? true
    if (!wasPrepared && hasMarker && !(await this.#hasCommitted(gid)))
      throw new HeuristicError('PostgreSQL has lost the prepared part, in a failover or by a ROLLBACK PREPARED')
    this.#marked?.delete(tx.id)
  }

  abort(tx: Transaction): Promise<void> {
    this.#marked?.delete(tx.id)
    return this.#turnsOf(tx).addAbort(this.#rollBack(gidOf(tx)))
  }

  async close(): Promise<void> {
    await this.#pruner.idle
    await this.#connections.close()
  }

  /**
   * Records that this participant writes markers, in a row that is never pruned. Resolves with true if the row is new.
   */
  async #recordFirstRun({ committed }: Schema, prefix: string): Promise<boolean> {
    const rows = await this.#connections.transaction(
      `INSERT INTO ${committed} (gid) VALUES (${pg.escapeLiteral(`since ${prefix}`)}) ON CONFLICT DO NOTHING RETURNING gid`,
    )
    return rows.length > 0
  }

  #turnsOf({ scope }: Transaction): Turns {
    this.#turns ??= this.#schema === undefined ? new Turns() : Turns.of(scope, this.#schema.identity)
    return this.#turns
  }

  async #inspected(): Promise<Schema> {
    this.#schema ??= await inspect(this.#connections)
    return this.#schema
  }

  async #begin(connection: ClientBase, schema: Schema, tx: Transaction, isolation: string): Promise<void> {
    const gid = gidOf(tx)
    const insert = (table: string): string => `INSERT INTO ${table} (gid) VALUES (${pg.escapeLiteral(gid)})`
    // Unlike a SELECT or a DELETE, the unique index finds a tombstone at every isolation level, and takes no predicate
    // lock.
    const text = `BEGIN ${isolation}; SELECT pg_advisory_xact_lock(${lockOf(gid)});
      SAVEPOINT tutti; ${insert(schema.aborted)}; ROLLBACK TO tutti; RELEASE tutti;
      ${insert(schema.committed)}`
    await this.#connections.send(connection, text).catch(error => {
      if (codeOf(error) !== UNIQUE_VIOLATION) throw error
      throw new Error(`transaction ${tx.id} has ${error.table === 'tutti_committed' ? 'committed' : 'aborted'} already`)
    })
  }

  /** Resolves when the part has all its locks. */
  async #lock(connection: ClientBase, client: PartClient, part: Part, tx: Transaction): Promise<void> {
    tx.signal.throwIfAborted()
    if ((await this.#work(client.client, part, tx)) === false)
      throw new Error('the function of the part returned false')
    await client.finish()
    // Run deferred checks now. Inside PREPARE they would wait for other parts out of turn, each holding a connection.
    await connection.query('SET CONSTRAINTS ALL IMMEDIATE').catch(error => {
      throw codeOf(error) === IN_FAILED_TRANSACTION ? new Error('a statement of the part failed') : error
    })
  }

  async #rollBack(gid: string): Promise<void> {
    const { aborted } = await this.#inspected()
    const [literal, lock] = [pg.escapeLiteral(gid), lockOf(gid)]
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      // If the transaction is busy, its advisory lock is held too, so the loop tries again.
      const wasPrepared = await this.#finish('ROLLBACK', gid, [UNDEFINED_OBJECT, BUSY])
      const tombstones = await this.#connections.transaction(
        `INSERT INTO ${aborted} (gid) SELECT ${literal} WHERE pg_try_advisory_xact_lock(${lock})
         ON CONFLICT (gid) DO UPDATE SET at = now() RETURNING gid`,
      )
      if (tombstones.length === 1) {
        if (wasPrepared || !(await this.#hasCommitted(gid))) return
        throw new HeuristicError(
          'PostgreSQL has committed the part, by a COMMIT PREPARED or in an earlier use of this id',
        )
      }
      await this.#endSession(gid)
      await sleep(RETRY_MS)
    }
    throw new Error(`a PostgreSQL session still runs ${gid}`)
  }

  /** Commits or rolls back a prepared part. Resolves with false after one of the expected errors. */
  async #finish(verb: 'COMMIT' | 'ROLLBACK', gid: string, expected: readonly string[]): Promise<boolean> {
    const statement = `${verb} PREPARED ${pg.escapeLiteral(gid)}`
    try {
      return (await this.#connections.run(statement, expected)) !== undefined
    } catch (error) {
      if (codeOf(error) !== INSUFFICIENT_PRIVILEGE) throw error
      const [part] = await this.#connections.transaction<{ role: string }>(
        `SELECT quote_ident(owner) AS role FROM pg_prepared_xacts WHERE gid = ${pg.escapeLiteral(gid)}`,
      )
      throw part === undefined ? error : ofAnotherRole(part.role, statement, error)
    }
  }

  /** Ends the session that runs a part. The session of a dead host would keep its locks until TCP gives up. */
  async #endSession(gid: string): Promise<void> {
    const holders = `SELECT pid FROM pg_locks
      WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = ${lockOf(gid)}
        AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
    const terminate = `SELECT pg_terminate_backend(pid) FROM (${holders}) AS holders`
    // A session belongs to its login role. A role that the login role has taken needs a privilege to end the session.
    for (const text of [`SET LOCAL ROLE NONE; ${terminate}`, terminate])
      if (await this.#connections.run(text, [INSUFFICIENT_PRIVILEGE])) return
    const [session] = await this.#connections.transaction<Session>(
      `SELECT pid, quote_ident(usename) AS role FROM pg_stat_activity WHERE pid IN (${holders})`,
    )
    if (session !== undefined) throw cannotEnd(session)
  }

  async #hasCommitted(gid: string): Promise<boolean> {
    const { committed } = await this.#inspected()
    return (
      (await this.#connections.transaction(`SELECT FROM ${committed} WHERE gid = ${pg.escapeLiteral(gid)}`)).length > 0
    )
  }
}

const ofAnotherRole = (role: string, statement: string, cause: unknown): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_OPTION',
    `the PostgreSQL role ${role} has prepared this part, and only that role or a superuser may finish it. ` +
      `Let the participant connect as ${role} again, or run ${statement} as a superuser`,
    { cause },
  )

interface Session {
  readonly pid: number
  readonly role: string
}

const cannotEnd = ({ pid, role }: Session): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_OPTION',
    `a PostgreSQL session of the role ${role} still runs this part, and the participant's role may not end it. ` +
      `Grant pg_signal_backend to the participant's role, or run SELECT pg_terminate_backend(${pid}) as a superuser`,
  )
