// The application's own work. It blocks threads without using a core, so that two cores can stand for three hosts.
// `work` gets the rank of its process, of which the caller has 0, the time at which to stop, and a seed.
import { createHash } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import koffi from 'koffi'

const REQUEST_MS = 10
const BUSY_SHARE = 0.6
const usleep = koffi.load(null).func('int usleep(uint32_t)')

export const block = ms => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

export const LOADS = {
  idle: { title: 'idle', work() {} },
  busy: { title: '60 % busy everywhere', work: serveRequests },
  others: { title: 'busy at the other hosts', work: job => job.rank > 0 && serveRequests(job) },
  stalls: {
    title: 'stalls at the other hosts',
    work: ({ rank, untilMs }) => rank > 0 && serve(1_000, 2_000 * rank - 1_500, () => 4_000, untilMs),
  },
  pool: {
    title: 'thread pool full',
    async work({ untilMs }) {
      const job = () => new Promise(resolve => usleep.async(100_000, resolve))
      while (performance.now() < untilMs) await Promise.all([delay(1_000), ...Array.from({ length: 16 }, job)])
    },
  },
}

/** The requests arrive at random, but at the same times for all forms in a round. */
function serveRequests({ rank, untilMs, seed }) {
  let count = 0
  const random = () => createHash('sha256').update(`${seed} ${rank} ${count++}`).digest().readUInt32BE() / 2 ** 32
  return serve(REQUEST_MS, 0, () => (-Math.log(1 - random()) * REQUEST_MS) / BUSY_SHARE, untilMs)
}

/** Requests that arrive during a turn are all served in the next one, as a server's ready sockets are. */
async function serve(workMs, firstMs, gapMs, untilMs) {
  for (let dueMs = performance.now() + firstMs; dueMs < untilMs;) {
    await delay(Math.max(0, dueMs - performance.now()))
    for (const nowMs = performance.now(); dueMs <= nowMs; dueMs += gapMs()) block(workMs)
  }
}
