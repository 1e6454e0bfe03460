import pg, { type ClientBase, type Pool, type PoolClient, type PoolConfig, type QueryResult } from 'pg'

const TIMEOUT_MS = 10_000

/**
 * A participant's connection pool. The participant's own statements have a time limit, because a connection can die
 * silently.
 */
export class Connections {
  readonly #pool: Pool
  readonly #timeoutMs: number
  #closing: Promise<void> | undefined

  constructor(config: PoolConfig) {
    this.#pool = new pg.Pool({ connectionTimeoutMillis: TIMEOUT_MS, allowExitOnIdle: true, ...config })
    this.#timeoutMs = config.query_timeout || TIMEOUT_MS
    // Without listeners a broken connection ends the process. Its queries reject too, and the pool replaces it.
    this.#pool.on('error', () => {})
    this.#pool.on('connect', client => client.on('error', () => {}))
  }

  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  connect(): Promise<PoolClient> {
    return this.#pool.connect()
  }

  /** Resolves with a result for each statement. Lists of statements take no parameters. */
  async send(client: ClientBase, text: string): Promise<QueryResult[]> {
    // Older versions of pg ignore `query_timeout` on a query.
    let timer: NodeJS.Timeout | undefined
    const expiry = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`timeout: no answer in ${this.#timeoutMs} ms`)), this.#timeoutMs)
    })
    try {
      return [await Promise.race([client.query(text), expiry])].flat()
    } finally {
      clearTimeout(timer)
    }
  }

  /** Runs statements on any connection. After an error whose code is not expected, the connection is discarded. */
  async run(text: string, expected: readonly unknown[] = []): Promise<QueryResult[] | undefined> {
    const client = await this.connect()
    let isBroken = false
    try {
      return await this.send(client, text)
    } catch (error) {
      isBroken = !expected.includes(codeOf(error))
      if (isBroken) throw error
      return undefined
    } finally {
      client.release(isBroken)
    }
  }

  /**
   * Runs the statements in a transaction, and resolves with the rows of the last one. It uses READ COMMITTED, because
   * at a stricter level its reads would make parts fail.
   */
  async transaction<Row>(text: string): Promise<Row[]> {
    return (await this.run(`BEGIN ISOLATION LEVEL READ COMMITTED; ${text}; COMMIT`))!.at(-2)!.rows
  }

  close(): Promise<void> {
    this.#closing ??= this.#pool.end()
    return this.#closing
  }
}

export const INSUFFICIENT_PRIVILEGE = '42501'

export const codeOf = (error: unknown): unknown => (error as { code?: unknown } | undefined)?.code
