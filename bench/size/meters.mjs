import { readFileSync } from 'node:fs'
import { PerformanceObserver } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const TICK_MS = 4

setFlagsFromString('--expose-gc')
// Otherwise dead buffers still count when a collection returns.
setFlagsFromString('--no-concurrent-array-buffer-sweeping')
const collect = runInNewContext('gc')

/** The CPU time of the main thread, which other processes do not lengthen. */
const threadMs = () => Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6

/** Starts timing the turns of the event loop. The returned function stops, and resolves with the longest. */
export function meterTurns() {
  const [turns, pauses] = [[], []]
  const observer = new PerformanceObserver(list => pauses.push(...list.getEntries()))
  observer.observe({ type: 'gc' })
  let [fromMs, usedMs] = [performance.now(), threadMs()]
  const timer = setInterval(() => {
    const turn = { fromMs, toMs: performance.now(), cpuMs: threadMs() - usedMs }
    turns.push(turn)
    fromMs = turn.toMs
    usedMs += turn.cpuMs
  }, TICK_MS)
  // Pauses are in real time, so they count with their share of the turn.
  const withoutPauses = ({ fromMs, toMs, cpuMs }) => {
    const within = pauses.filter(({ startTime }) => startTime >= fromMs && startTime < toMs)
    return cpuMs * (1 - within.reduce((sum, { duration }) => sum + duration, 0) / (toMs - fromMs))
  }
  const longest = msOf => turns.reduce((ms, turn) => Math.max(ms, msOf(turn)), 0)
  return async () => {
    await delay(2 * TICK_MS)
    clearInterval(timer)
    // The observer hears of a pause in a later turn.
    await delay(TICK_MS)
    pauses.push(...observer.takeRecords())
    observer.disconnect()
    return { turnMs: longest(({ cpuMs }) => cpuMs), workMs: longest(withoutPauses) }
  }
}

export function liveMemory() {
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return { heapBytes: heapUsed, bufferBytes: arrayBuffers }
}

/** Starts sampling the live memory, with `gapMs` between samples. The returned function stops, and returns the peaks. */
export function meterMemory(gapMs) {
  const samples = []
  let timer = setTimeout(function sample() {
    samples.push(liveMemory())
    timer = setTimeout(sample, gapMs)
  }, gapMs)
  return () => {
    clearTimeout(timer)
    samples.push(liveMemory())
    const peak = key => Math.max(...samples.map(sample => sample[key]))
    return { heapBytes: peak('heapBytes'), bufferBytes: peak('bufferBytes') }
  }
}
