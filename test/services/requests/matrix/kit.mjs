// What the situations are made of. One runs at a time, in the simulation `sim`.
import { openGroup } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { Simulation } from 'tutti/sim'

export let sim
let state

/**
 * By name. `run` resolves with the `calls` that count. It may add the number of requests that were `reordered` or ran
 * `twice`, the `shares` of the workers, and a `note`.
 */
export const SITUATIONS = new Map()
export const row = (name, text, run) => SITUATIONS.set(name, { text, run })

export function begin(seed) {
  sim = new Simulation({ seed })
  state = seed
}

const SILENT = { info() {}, warn() {} }

/** The member is not recorded, which would cost more than all else. */
export const join = (name, expect) => sim.until(sim.start('shop', { name, expect, logger: SILENT }, openGroup))

/** Mulberry32. It is separate from the simulator's numbers, so a change of the protocols leaves the calls alone. */
export function random() {
  state = (state + 0x6d2b79f5) | 0
  let x = Math.imul(state ^ (state >>> 15), state | 1)
  x ^= x + Math.imul(x ^ (x >>> 7), x | 61)
  return ((x ^ (x >>> 14)) >>> 0) / 2 ** 32
}

export const times = (length, each) => Array.from({ length }, (_, i) => each(i))
export const percent = share => `${(100 * share).toFixed(1)} %`

/** Starts the callers, and a worker for each handler of the topic `x`. */
export async function group(handlers, { callers = 1, options = {} } = {}) {
  const count = callers + handlers.length
  const groups = await Promise.all(times(count, i => join(`m${i}`, count)))
  const buses = groups.map((each, i) => new TopicBus(each, i < callers ? options : {}))
  const workers = buses.slice(callers)
  for (const [i, handler] of handlers.entries()) if (handler) workers[i].respond('x', handler)
  await sim.run(300)
  const startMs = sim.nowMs
  return { members: groups, callers: buses.slice(0, callers), workers, age: () => sim.nowMs - startMs }
}

export const takes = ms => () => sim.sleep(ms)
export const hangs = () => new Promise(() => {})
export const hangsUntilAborted = (_, { signal }) =>
  new Promise((_, no) => signal.addEventListener('abort', () => no(signal.reason)))
export const throws = () => {
  throw new Error('no database')
}

/** Works on one request at a time, and then throws for a share of them. */
export function serial(ms, errors = 0) {
  let freeAtMs = 0
  return async () => {
    freeAtMs = Math.max(freeAtMs, sim.nowMs) + ms
    await sim.sleep(freeAtMs - sim.nowMs)
    if (random() < errors) throws()
  }
}

export function abortAfter(ms) {
  const user = new AbortController()
  sim.at(sim.nowMs + ms, () => user.abort())
  return { signal: user.signal }
}

export function timed(reply) {
  const atMs = sim.nowMs
  const ended = error => ({ atMs, tookMs: sim.nowMs - atMs, error })
  return reply.then(() => ended(), ended)
}

export const burst = (count, request) => sim.until(Promise.all(times(count, i => timed(request(i)))), 600_000)
/** Calls at an even rate, whatever becomes of the calls. */
export async function stream(perSecond, seconds, request, stepMs = 1_000 / perSecond) {
  const calls = []
  for (let atMs = stepMs; atMs <= seconds * 1_000; atMs += stepMs) {
    while (calls.length < (perSecond * atMs) / 1_000 - 1e-6) calls.push(timed(request(calls.length)))
    await sim.run(stepMs)
  }
  return sim.until(Promise.all(calls))
}

/** One stream, which the callers share. */
export const to =
  ({ callers }, options = () => ({})) =>
  i =>
    callers[i % callers.length].request('x', i, options(i))
export const within = timeoutMs => () => ({ timeoutMs })
export const part = (calls, from, until) => calls.slice(from * calls.length, until * calls.length)

/** Calls at random moments. */
export async function poisson(perSecond, seconds, request) {
  const calls = []
  const startMs = sim.nowMs
  const gapMs = () => -(Math.log(1 - random()) * 1_000) / perSecond
  for (let atMs = gapMs(); atMs < seconds * 1_000; atMs += gapMs())
    sim.at(startMs + atMs, () => calls.push(timed(request(calls.length))))
  await sim.run(seconds * 1_000)
  return sim.until(Promise.all(calls), 600_000)
}

/** Like `to`, but each call is made by a random caller. */
export const anyOf =
  ({ callers }, options = () => ({})) =>
  i =>
    callers[Math.floor(random() * callers.length)].request('x', i, options(i))
/** Leaves out the calls that their users have cancelled. */
export const kept = calls => calls.filter(({ error }) => error?.code !== 'ERR_TUTTI_ABORTED')

/** A handler that counts the requests that come after a later one. */
export function inOrder(ms) {
  const seen = { last: -1, reordered: 0 }
  seen.handler = i => {
    if (i < seen.last) seen.reordered++
    seen.last = Math.max(seen.last, i)
    return sim.sleep(ms)
  }
  return seen
}

/** Twenty loops that each await a reply before they make the next call. */
export async function inLoops(request) {
  const [calls, endMs] = [[], sim.nowMs + 40_000]
  let count = 0
  const loop = async () => {
    while (sim.nowMs < endMs) calls.push(await timed(request(count++)))
  }
  await sim.until(Promise.all(times(20, loop)), 600_000)
  return calls
}
