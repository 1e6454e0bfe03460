/** How long a leaving member waits for work that it has told to stop. The work may itself be waiting for `leave`. */
const WIND_DOWN_MS_MAX = 5_000

/** The work that has to end before this member is out of the view, because other members take it over then. */
export class WindDown {
  readonly #stops = new Set<() => Promise<void>>()

  get hasWork(): boolean {
    return this.#stops.size > 0
  }

  /** @param stop  resolves when the work has ended  @returns a function that removes it */
  add(stop: () => Promise<void>): () => void {
    this.#stops.add(stop)
    return () => void this.#stops.delete(stop)
  }

  /**
   * Stops all work, and calls `done` when the work has ended or its time is up. Without any work, it calls `done` at
   * once.
   */
  run(after: (ms: number, fire: () => void) => void, done: () => void): void {
    if (!this.hasWork) return done()
    const late = new Promise<void>(resolve => after(WIND_DOWN_MS_MAX, resolve))
    void Promise.race([this.stop(), late]).then(done)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#stops].map(stop => stop()))
  }
}
