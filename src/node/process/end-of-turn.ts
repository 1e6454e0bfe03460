// The order of work at the end of a turn of the event loop: first the reads of ready sockets, then the deferred calls.
// Otherwise a member whose timer is late would judge the others before it has read their heartbeats.

const reads: (() => void)[] = []

/**
 * A tick is cheaper than an immediate, by 4 % of a round trip on one host. But Node.js runs ticks only at the end of
 * its own callbacks, and from version 26.4 on, a turn may have none.
 */
let doTicksRunEachTurn = true

function runReads(): void {
  while (reads.length > 0) reads.shift()!()
}

function runAfterReads(call: () => void): void {
  runReads()
  call()
}

/**
 * Calls `read` at the end of this turn, before the calls of `deferCall`. The caller must repeat this in every turn for
 * as long as its socket is readable, so that a read which has missed its turn is noticed.
 */
export function deferRead(read: () => void): void {
  if (reads.includes(read)) doTicksRunEachTurn = false
  else reads.push(read)
  if (doTicksRunEachTurn) process.nextTick(runReads)
  else setImmediate(runReads)
}

/** Calls `call` at the end of this turn, or of the next one if this turn is already ending. */
export function deferCall(call: () => void): void {
  setImmediate(runAfterReads, call)
}
