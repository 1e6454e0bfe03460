// Rule T16 is defined in docs/internals/commit.md.

import type { ClientBase } from 'pg'
import { isolationIn, transactionControlIn } from './statements.js'

/** The first argument of `query`: a configuration, or an object that submits itself, such as a cursor or a stream. */
interface Query {
  readonly text?: unknown
  readonly cursor?: Query
  readonly callback?: (error: unknown) => void
  readonly submit?: unknown
  handleError?(error: unknown, connection: unknown): void
}

/**
 * The connection as the application's function sees it. T16: it refuses statements that would end the database
 * transaction, and all statements once the function has ended. The transaction begins with the first statement,
 * which can thus choose the isolation level.
 */
export class PartClient {
  readonly client: ClientBase
  readonly #connection: ClientBase
  readonly #begin: (isolation: string) => Promise<unknown>
  #begun: Promise<unknown> | undefined
  #refusal: Error | undefined
  #hasEnded = false

  constructor(connection: ClientBase, begin: (isolation: string) => Promise<unknown>) {
    this.#connection = connection
    this.#begin = begin
    const overrides: Record<string | symbol, unknown> = {
      query: (...args: unknown[]) => this.#query(args),
      // The participant returns the connection to its pool.
      release() {},
    }
    this.client = new Proxy(connection, {
      get: (target, key) => (Object.hasOwn(overrides, key) ? overrides[key] : Reflect.get(target, key)),
    })
  }

  /**
   * Resolves when the transaction is open. Rejects if a statement was refused, even if the function has caught that.
   */
  async finish(): Promise<void> {
    this.end()
    if (this.#refusal !== undefined) throw this.#refusal
    await (this.#begun ?? this.#begin(''))
  }

  end(): void {
    this.#hasEnded = true
  }

  #query(args: unknown[]): unknown {
    const query: Query = typeof args[0] === 'string' ? { text: args[0] } : (args[0] ?? {})
    const send = (): unknown => Reflect.apply(this.#connection.query, this.#connection, args)
    const sent = this.#admit(String(query.text ?? query.cursor?.text ?? '')).then(send)
    if (typeof query.submit === 'function') {
      sent.catch(error => query.handleError?.(error, Reflect.get(this.#connection, 'connection')))
      return query
    }
    const callback = args.findLast(arg => typeof arg === 'function') ?? query.callback
    return callback === undefined ? sent : void sent.catch(error => callback(error))
  }

  #admit(text: string): Promise<unknown> {
    if (this.#hasEnded) return Promise.reject(new Error('the part has ended: await its statements in the function'))
    const keyword = transactionControlIn(text)
    if (keyword !== undefined)
      this.#refusal ??= new Error(
        `a part must not send ${keyword}: tutti begins and ends its transaction. To nest one, use SAVEPOINT`,
      )
    if (this.#refusal !== undefined) return Promise.reject(this.#refusal)
    this.#begun ??= this.#begin(isolationIn(text))
    return this.#begun
  }
}
