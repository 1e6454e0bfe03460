import type { ServerAnswer } from '../../services/machines/socket.io/command.js'

/**
 * Receives part of a server's answer. The value is undefined if the server has left the group, or has nothing to
 * report.
 */
export type Answered = (value: unknown, server: string) => void

interface Request {
  /** Incarnations of the servers that have not answered completely. */
  readonly missing: Set<string>
  readonly answered: Answered
  readonly settle: (error?: Error) => void
}

/** The requests of this server that others have not answered completely. */
export class ServerRequests {
  readonly #open = new Map<number, Request>()

  /**
   * Resolves when all servers have answered or left.
   * @throws Error after the timeout, or if a server could not answer
   */
  ask(servers: Iterable<string>, timeoutMs: number, request: number, answered: Answered): Promise<void> {
    const missing = new Set(servers)
    if (missing.size === 0) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const asked = missing.size
      const late = () =>
        settle(new Error(`timeout reached: only ${asked - missing.size} responses received out of ${asked}`))
      const timer = setTimeout(late, timeoutMs)
      const settle = (error?: Error) => {
        clearTimeout(timer)
        this.#open.delete(request)
        if (error === undefined) resolve()
        else reject(error)
      }
      this.#open.set(request, { missing, answered, settle })
    })
  }

  /** @param server  incarnation of the sender */
  answer(server: string, { request, isLast, value, error }: ServerAnswer): void {
    const open = this.#open.get(request)
    if (open === undefined || !open.missing.has(server)) return
    if (error !== undefined) return open.settle(new Error(error))
    open.answered(value, server)
    if (isLast) this.#complete(open, server)
  }

  /** Stops waiting for the servers that are no longer members. */
  keep(isMember: (server: string) => boolean): void {
    for (const open of this.#open.values()) {
      for (const server of open.missing) {
        if (isMember(server)) continue
        open.answered(undefined, server)
        this.#complete(open, server)
      }
    }
  }

  fail(error: Error): void {
    for (const { settle } of this.#open.values()) settle(error)
  }

  #complete({ missing, settle }: Request, server: string): void {
    missing.delete(server)
    if (missing.size === 0) settle()
  }
}
