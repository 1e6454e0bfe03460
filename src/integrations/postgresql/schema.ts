import pg from 'pg'
import { TuttiError } from 'tutti'
import { type Connections, codeOf, INSUFFICIENT_PRIVILEGE } from './connections.js'
import { lockOf } from './identifiers.js'

const COLUMNS = '(gid text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now())'
/** The search path has no schema that the role may use. */
const INVALID_SCHEMA_NAME = '3F000'

/** What a participant finds out about its database once. */
export interface Schema {
  /** Identifies the database, whatever role or address is used to connect. */
  readonly identity: string
  /** The qualified name of the table of tombstones. */
  readonly aborted: string
  /** The qualified name of the table of commit markers. */
  readonly committed: string
  /** Statements that give a connection the role and the settings with which it began. */
  readonly restore: string
}

/** Checks the server's configuration and the role's privileges, and creates the tables that are missing. */
export async function inspect(connections: Connections): Promise<Schema> {
  const [{ slots, database, role, settings }] = await connections.transaction<Record<string, string>>(
    `SELECT current_setting('max_prepared_transactions') AS slots, current_database() AS database,
       quote_ident(current_user) AS role,
       (SELECT string_agg(format('pg_catalog.set_config(%L, %L, false)', name, current_setting(name)), ', ')
        FROM (SELECT name FROM pg_settings WHERE source = 'session' AND name NOT LIKE 'transaction%'
              UNION ALL SELECT 'role') AS own) AS settings`,
  )
  if (slots === '0')
    throw new TuttiError(
      'ERR_TUTTI_OPTION',
      'the PostgreSQL server has max_prepared_transactions = 0: run ALTER SYSTEM SET max_prepared_transactions = 100, and restart it',
    )
  const aborted = await tableOf(connections, 'tutti_aborted', ['SELECT', 'INSERT', 'UPDATE', 'DELETE'])
  const committed = await tableOf(connections, 'tutti_committed', ['SELECT', 'INSERT', 'DELETE'])
  if (aborted === undefined || committed === undefined) {
    const missing = [aborted ? [] : 'tutti_aborted', committed ? [] : 'tutti_committed'].flat()
    throw cannotCreate(missing, role)
  }
  // Some hosted servers deny this function. Databases with the same name on such servers then share a queue.
  const system = await connections.run('SELECT system_identifier::text FROM pg_control_system()', [
    INSUFFICIENT_PRIVILEGE,
  ])
  return {
    identity: `postgresql ${system?.[0].rows[0].system_identifier ?? ''} ${database}`,
    aborted,
    committed,
    restore: `RESET SESSION AUTHORIZATION; RESET ALL; SELECT ${settings}`,
  }
}

function cannotCreate(tables: readonly string[], role: string): TuttiError {
  const statements = tables.map(table => `CREATE TABLE ${table} ${COLUMNS}; GRANT ALL ON ${table} TO ${role};`)
  const problem = `the PostgreSQL database lacks ${tables.join(' and ')}, and the role may not create a table`
  return new TuttiError('ERR_TUTTI_OPTION', `${problem}. As the database's owner, run ${statements.join(' ')}`)
}

/** Resolves with the qualified name, or with undefined if the table is missing and the role may not create it. */
async function tableOf(connections: Connections, table: string, privileges: string[]): Promise<string | undefined> {
  const find = `SELECT format('%s.%I', relnamespace::regnamespace, relname) AS name, quote_ident(current_user) AS role,
      (SELECT string_agg(each, ', ') FROM unnest(ARRAY[${privileges.map(pg.escapeLiteral)}]) AS each
       WHERE NOT has_table_privilege(pg_class.oid, each)) AS missing
    FROM pg_class WHERE oid = to_regclass('${table}')`
  let [found] = await connections.transaction<Record<string, string>>(find)
  try {
    // The lock is for participants that share the database: concurrent CREATE TABLE IF NOT EXISTS can fail.
    const create = `SELECT pg_advisory_xact_lock(${lockOf(table)}); CREATE TABLE IF NOT EXISTS ${table} ${COLUMNS}`
    found ??= (await connections.transaction<Record<string, string>>(`${create}; ${find}`))[0]
  } catch (error) {
    if (codeOf(error) === INSUFFICIENT_PRIVILEGE || codeOf(error) === INVALID_SCHEMA_NAME) return undefined
    throw error
  }
  const { name, role, missing } = found
  if (missing === null) return name
  throw new TuttiError(
    'ERR_TUTTI_OPTION',
    `the PostgreSQL role lacks privileges: run GRANT ${missing} ON ${name} TO ${role}`,
  )
}
