interface Run {
  readonly n: number
  readonly index: number
  count: number
}

/** Old events have to be forgotten when a program never writes a checkpoint. */
const RUNS_MAX = 100_000

/** Maps the numbers of events to the indexes of messages. Usually both rise by one, so a run of messages needs one entry. */
export class IndexMap {
  #runs: Run[] = []
  /** Number of the last event that has replaced the program's state. */
  replacedN = 0

  /** Event `n` replaces the program's state by that after message `index`. */
  replace(n: number, index: number): void {
    this.replacedN = n
    this.#runs = [{ n, index, count: 1 }]
  }

  /** Event `n` has the message with that index. */
  add(n: number, index: number): void {
    const last = this.#runs.at(-1)
    if (last !== undefined && last.n + last.count === n && last.index + last.count === index) last.count++
    else this.#runs.push({ n, index, count: 1 })
    if (this.#runs.length > RUNS_MAX) this.#runs.shift()
  }

  /** Index of the last message up to event `n`; 0: there is none. */
  upTo(n: number): number {
    const run = this.#runs.findLast(run => run.n <= n)
    return run === undefined ? 0 : run.index + Math.min(n - run.n, run.count - 1)
  }

  /** Earlier events do not matter any more. */
  forget(n: number): void {
    const at = this.#runs.findLastIndex(run => run.n <= n)
    if (at > 0) this.#runs.splice(0, at)
  }
}
