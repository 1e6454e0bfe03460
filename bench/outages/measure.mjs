import { setTimeout as delay } from 'node:timers/promises'
import { whyNoNamespaces } from '../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { requireServers } from '../stores/stores.mjs'
import { OutageCluster } from './cluster.mjs'
import { nowMs } from './settings.mjs'

const POLL_MS = 100
const START_MS_MAX = 60_000
/** How long all three servers write before an outage. */
const STEADY_MS = 1_000

/**
 * Takes a new cluster of each system through each outage, and yields [outage, system, figures]. The systems take turns.
 * `firstWriteMs` is null if no write was confirmed, and `lost` if no server could be read.
 */
export async function* measure(outages, systems, settings) {
  const obstacle = whyNoNamespaces()
  if (obstacle !== undefined) throw new Error(obstacle)
  requireServers(systems)
  for (const outage of outages) {
    yield* await measureShuffled(systems, async system => {
      const cluster = new OutageCluster(system)
      return [outage, system, await play(outage, cluster, settings).finally(() => cluster.stop())]
    })
  }
}

async function play(outage, cluster, { downSeconds, patienceSeconds }) {
  const servers = await start(cluster)
  const fromMs = await outage.play(cluster, servers, () => delay(downSeconds * 1_000))
  const untilMs = fromMs + patienceSeconds * 1_000
  // An earlier write may have been confirmed before the outage, and only its answer have come late.
  const isNew = ({ beginMs }) => beginMs >= fromMs
  await poll(() => cluster.running.every(server => cluster.writes([server]).some(isNew)), untilMs)
  const ends = cluster
    .writes()
    .filter(isNew)
    .map(({ endMs }) => endMs)

  const confirmed = cluster.writes().map(({ key }) => key)
  const copies = await Promise.all(cluster.running.map(server => poll(() => cluster.ask(server, 'keys'), untilMs)))
  const readable = copies.filter(keys => keys !== null).map(keys => new Set(keys))
  return {
    firstWriteMs: ends.length === 0 ? null : Math.min(...ends) - fromMs,
    confirmed: confirmed.length,
    lost: readable.length === 0 ? null : confirmed.filter(key => !readable.every(keys => keys.has(key))).length,
    needsOperator: readable.length < copies.length || ends.length === 0,
  }
}

/** Returns the servers, with the leader first. */
async function start(cluster) {
  const { servers } = cluster
  const untilMs = nowMs() + START_MS_MAX
  cluster.boot(...servers)
  const isWriting = await poll(() => servers.every(server => cluster.writes([server]).length > 0), untilMs)
  await delay(STEADY_MS)
  const findLeader = async () => {
    const answers = await Promise.all(servers.map(server => cluster.ask(server, 'isLeader')))
    return servers[answers.indexOf(true)]
  }
  const leader = isWriting && (await poll(findLeader, untilMs))
  if (leader) return [leader, ...servers.filter(server => server !== leader)]
  const states = servers.map(
    server => `${server.name}, ${cluster.writes([server]).length} writes: ${server.process.errors}`,
  )
  throw new Error([`the cluster has not started within ${START_MS_MAX / 1_000} s`, ...states].join('\n'))
}

/** Resolves with the first truthy result, or with null once the time is over. It tries at least once. */
async function poll(attempt, untilMs) {
  for (; ; await delay(POLL_MS)) {
    const result = await attempt()
    if (result || nowMs() >= untilMs) return result || null
  }
}
