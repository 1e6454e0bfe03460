// The CPU time of operations, in microseconds. A clock is a function that returns the CPU time so far.
import { median } from '../../build/bench/harness/figures.js'

const ROUND_MICROS_MIN = 50_000
const ROUNDS = 5
/** Slow operations get fewer rounds. */
const TOTAL_MICROS_MAX = 800_000

const sum = ({ user, system }) => user + system
/** The default clock. It leaves out the compiler's threads, which take longer than a short measurement. */
export const threadMicros = () => sum(process.threadCpuUsage())
/** For work with files, which other threads do. */
export const processMicros = () => sum(process.cpuUsage())

export const range = length => Array.from({ length }, (_, i) => i)

/** Calls `operate` with the numbers below `count`. */
export async function times(count, operate, inFlight = 500) {
  let next = 0
  await Promise.all(
    range(inFlight).map(async () => {
      while (next < count) await operate(next++)
    }),
  )
}

/** For work that can be done only once. */
export async function spentOn(work, clock = threadMicros) {
  const before = await clock()
  await work()
  return (await clock()) - before
}

/** The cost of one call, as the median of several rounds. Each call gets a new number. */
export async function costOf(operate, { inFlight = 1, clock } = {}) {
  let calls = 0
  let count = inFlight
  let totalMicros = 0
  const costs = []
  while (costs.length < ROUNDS && totalMicros < TOTAL_MICROS_MAX) {
    const micros = await spentOn(() => times(count, () => operate(calls++), inFlight), clock)
    if (micros < ROUND_MICROS_MIN) count *= 2
    else {
      costs.push(micros / count)
      totalMicros += micros
    }
  }
  return median(costs)
}

/** Counts events, such as deliveries, for a caller that waits for them. */
export class EventCount {
  count = 0
  #wait

  add = (events = 1) => {
    this.count += events
    if (this.count >= this.#wait?.count) this.#wait.resolve()
  }

  /** For a listener, whose arguments are no number of events. */
  addOne = () => this.add()

  async reach(count) {
    if (this.count >= count) return
    this.#wait = { count, ...Promise.withResolvers() }
    await this.#wait.promise
  }

  /** Calls `cause`, and waits for it and for that many further events. */
  after(events, cause) {
    return Promise.all([this.reach(this.count + events), cause()])
  }
}
