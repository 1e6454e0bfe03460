import { latencyOf, median } from '../../build/bench/harness/figures.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../build/bench/harness/throughput.js'
import { cpuMicros } from '../peers/line-process.mjs'
import { RunningStore } from './running-store.mjs'

export const SETTINGS = { seconds: 0.9, warmUpSeconds: PLATEAU_SECONDS, inFlight: 300, keys: 1_000, valueBytes: 100 }

/**
 * Starts stores of stores.mjs with their clients, and measures them in turns until the caller stops. Yields a list of
 * `[store, figures]` for each round.
 */
export async function* measure(stores, settings) {
  const { seconds, warmUpSeconds, inFlight } = settings
  const running = []
  try {
    for (const store of stores) {
      running.push(new RunningStore(store))
      const clients = await running.at(-1).start(settings)
      await rate(clients, warmUpSeconds, inFlight)
      await latency(clients, warmUpSeconds)
    }
    for (;;) {
      yield await measureShuffled(running, async ({ store, clients }) => {
        const figures = {
          ...(await latency(clients, seconds)),
          writesPerSecond: await rate(clients, seconds, inFlight),
        }
        await check(clients)
        return [store, figures]
      })
    }
  } finally {
    for (const each of running) await each.stop()
  }
}

/** Starts a store, and writes to it at a low rate from the first second on. */
export async function measureCold(store, settings) {
  const running = new RunningStore(store)
  try {
    const clients = await running.start(settings)
    const before = cpuMicros(running.processes)
    const durationsMs = await clients.at(-1).ask(['steady', settings])
    const cpuMs = (cpuMicros(running.processes) - before) / 1_000 / durationsMs.length
    await check(clients)
    return { cpuMs, ...latencyOf(Float64Array.from(durationsMs)) }
  } finally {
    await running.stop()
  }
}

async function rate(clients, seconds, inFlight) {
  const beginMs = performance.now()
  const command = ['concurrent', { seconds, inFlight: inFlight / clients.length }]
  const counts = await Promise.all(clients.map(client => client.ask(command)))
  return (1_000 * counts.reduce((sum, count) => sum + count)) / (performance.now() - beginMs)
}

/** The clients take turns. The one at the leader is the fastest, and must not weigh more for its extra samples. */
async function latency(clients, seconds) {
  const runs = []
  for (const client of clients) runs.push(Float64Array.from(await client.ask(['single', seconds / clients.length])))
  const { p99Ms } = latencyOf(Float64Array.from(runs.flatMap(run => [...run])))
  return { p50Ms: median(runs.map(run => latencyOf(run).p50Ms)), p99Ms }
}

async function check(clients) {
  for (const [i, writer] of clients.entries()) {
    const entry = await writer.ask(['last'])
    if (!(await clients.at(i - 1).ask(['check', entry]))) throw new Error(`the write of ${entry[0]} cannot be read`)
  }
}
