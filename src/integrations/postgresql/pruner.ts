import pg from 'pg'
import { emitWarning } from '../../base/process-warning.js'
import type { Connections } from './connections.js'
import { gidOf } from './identifiers.js'
import type { Schema } from './schema.js'

const INTERVAL_MS = 60_000
/** The number of consecutive failures that causes a warning. The next pruning makes up for a single one. */
const FAILURES_MAX = 3
const ROWS_PER_STATEMENT_MAX = 50_000

/** Deletes the tombstones and commit markers that nobody will ask for. */
export class Pruner {
  /** Resolves when the last pruning has ended. */
  idle = Promise.resolve()
  readonly #connections: Connections
  #dueMs = 0
  /** The number of consecutive failures. */
  #failures = 0

  constructor(connections: Connections) {
    this.#connections = connections
  }

  /** Prunes in the background, if that is due. */
  prune(schema: Schema, scope: string): void {
    if (performance.now() < this.#dueMs) return
    this.#dueMs = performance.now() + INTERVAL_MS
    this.idle = this.#prune(schema, scope).then(
      () => {
        this.#failures = 0
      },
      (error: Error) => {
        if (this.#connections.isClosed || ++this.#failures !== FAILURES_MAX) return
        const problem = `tutti_aborted and tutti_committed grow, because their old rows cannot be deleted: ${error.message}`
        emitWarning('TUTTI_PRUNING', problem)
      },
    )
  }

  /**
   * A marker is needed until the group has this member's *done*, however long the member was away. So only its own
   * participant deletes it, while new parts arrive, and at least an interval after the commit. To that end each
   * pruning leaves a *horizon* for a later one: all parts that began before that time have ended. It is a row of the
   * table, because a process may not live for an interval.
   */
  async #prune({ aborted, committed }: Schema, scope: string): Promise<void> {
    const prefix = gidOf({ scope, id: '' })
    const isOwn = `starts_with(gid, ${pg.escapeLiteral(prefix)})`
    await this.#delete(aborted, "at < now() - interval '7 days'")
    const label = pg.escapeLiteral(`horizon ${prefix}`)
    const isRipe = `starts_with(gid, ${label}) AND at <= now() - interval '${INTERVAL_MS} ms'`
    const horizons = await this.#connections.transaction<{ gid: string; horizon: string }>(
      `SELECT gid, substr(gid, length(${label}) + 1) AS horizon FROM ${committed} WHERE ${isRipe}`,
    )
    for (const { gid, horizon } of horizons) {
      await this.#delete(committed, `${isOwn} AND at < ${pg.escapeLiteral(horizon)}`)
      await this.#delete(committed, `gid = ${pg.escapeLiteral(gid)}`)
    }
    await this.#connections.transaction(
      `INSERT INTO ${committed} (gid)
       SELECT ${label} || (to_json(least(now(), min(prepared)) - interval '1 hour') #>> '{}')
       FROM pg_prepared_xacts WHERE ${isOwn} ON CONFLICT DO NOTHING`,
    )
  }

  async #delete(table: string, condition: string): Promise<void> {
    const statement = `WITH deleted AS (DELETE FROM ${table} WHERE ctid = ANY(ARRAY(
      SELECT ctid FROM ${table} WHERE ${condition} LIMIT ${ROWS_PER_STATEMENT_MAX})) RETURNING 1)
      SELECT FROM deleted HAVING count(*) = ${ROWS_PER_STATEMENT_MAX}`
    while ((await this.#connections.transaction(statement)).length > 0);
  }
}
