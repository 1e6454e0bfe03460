// Runs a cluster for each adapter. They take turns in short slices, so that a change in the machine's speed hits all.

import { BrokerProcess } from '../../build/bench/feed/brokers.js'
import { latencyOf } from '../../build/bench/harness/figures.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../build/bench/harness/throughput.js'
import { BroadcastCluster, sum } from './cluster.mjs'

export const SETTINGS = {
  coldSamples: 120,
  warmUpSamples: 2_000,
  warmUpSeconds: PLATEAU_SECONDS,
  samples: 360,
  seconds: 1.2,
}
const ADAPTERS = ['tutti', 'fifo', 'redis']
const SLICES = 4
/** The pause between single broadcasts, so that each finds the processes asleep. */
const PAUSE_MS = 2

/**
 * Yields the figures by adapter for each round, until the caller stops. The warm clusters stay up, while each round
 * starts new ones for the cold latency.
 */
export async function* compareAdapters(settings) {
  const warm = new Clusters()
  try {
    await warm.start()
    for (const cluster of warm.all) {
      await cluster.flood(settings.warmUpSeconds)
      await cluster.singles(settings.warmUpSamples, 0)
    }
    for (;;) {
      const cold = await coldLatencies(settings.coldSamples)
      const figures = await measure(warm.all, settings)
      yield Object.fromEntries(ADAPTERS.map((name, i) => [name, { ...figures[i], coldP50Ms: cold[i].p50Ms }]))
    }
  } finally {
    await warm.stop()
  }
}

/** A cluster for each adapter, with a Redis server of their own. */
class Clusters {
  all = ADAPTERS.map(() => new BroadcastCluster())
  #redis

  async start() {
    this.#redis = await BrokerProcess.start('Redis')
    const { port } = this.#redis
    const setups = {
      tutti: { kind: 'tutti', port: freeGroup().port },
      fifo: { kind: 'tutti', port: freeGroup().port, options: { order: 'fifo' } },
      redis: { kind: 'redis', port },
    }
    for (const [i, name] of ADAPTERS.entries()) await this.all[i].start(setups[name])
  }

  async stop() {
    await Promise.all(this.all.map(cluster => cluster.stop()))
    this.#redis?.stop()
  }
}

async function coldLatencies(samples) {
  const cold = new Clusters()
  try {
    await cold.start()
    return await latencies(cold.all, samples)
  } finally {
    await cold.stop()
  }
}

async function measure(clusters, { samples, seconds }) {
  const floods = await interleave(clusters, cluster => cluster.flood(seconds / SLICES))
  return (await latencies(clusters, samples)).map(({ p50Ms, p99Ms }, i) => {
    const total = key => sum(floods[i].map(flood => flood[key]))
    return {
      perSecond: (1_000 * total('broadcasts')) / total('ms'),
      cpuMicros: total('cpuMicros') / total('broadcasts'),
      p50Ms,
      p99Ms,
    }
  })
}

async function latencies(clusters, samples) {
  const slices = await interleave(clusters, cluster => cluster.singles(Math.ceil(samples / SLICES), PAUSE_MS))
  return slices.map(own => latencyOf(Float64Array.from(own.flat())))
}

/** Returns the results of each cluster's slices. */
async function interleave(clusters, run) {
  const results = clusters.map(() => [])
  for (let slice = 0; slice < SLICES; slice++)
    for (const [i, result] of (await measureShuffled(clusters, run)).entries()) results[i].push(result)
  return results
}
