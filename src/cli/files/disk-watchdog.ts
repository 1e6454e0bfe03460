import { TICK_MS } from './roles.js'

interface Deadline {
  readonly timeoutMs: number
  expire(): void
}

/** Tells a hung disk from a slow one: a disk hangs while operations are pending and none of them ends. */
export class DiskWatchdog {
  readonly #deadlines = new Set<Deadline>()
  #pending = 0
  #silentMs = 0
  #ticks: NodeJS.Timeout | undefined

  /** Settles as the operation does. It must be small enough to end soon on a slow disk. */
  async watch<T>(operation: Promise<T>): Promise<T> {
    if (this.#pending++ === 0) this.#ticks = setInterval(() => this.#onTick(), TICK_MS)
    try {
      return await operation
    } finally {
      this.#silentMs = 0
      if (--this.#pending === 0) clearInterval(this.#ticks)
    }
  }

  /**
   * Settles as `work` does, or rejects once the disk has hung for `timeoutMs`. No operation can be cancelled, so `work`
   * continues when the disk returns, with an aborted signal. Until then no more work starts, which would pile up.
   */
  async guard<T>(timeoutMs: number, work: (expired: AbortSignal) => Promise<T>): Promise<T> {
    const hung = (): Error => new Error(`its disk has not answered for ${timeoutMs / 1_000} s`)
    if (this.#silentMs >= timeoutMs) throw hung()
    const expired = new AbortController()
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.#deadlines.delete(deadline)
        expired.abort(hung())
        reject(expired.signal.reason)
      }
      const deadline: Deadline = { timeoutMs, expire }
      this.#deadlines.add(deadline)
      work(expired.signal)
        .finally(() => this.#deadlines.delete(deadline))
        .then(resolve, reject)
    })
  }

  /** For the end of a command. Node.js cannot exit during a file operation, not even with `process.exit`. */
  noticeIfHung(notice: (line: string) => void): void {
    if (this.#silentMs > 0) notice('waiting: this process can exit only when its disk answers, or with kill -9')
  }

  #onTick(): void {
    this.#silentMs += TICK_MS
    for (const { timeoutMs, expire } of this.#deadlines) if (this.#silentMs >= timeoutMs) expire()
  }
}
