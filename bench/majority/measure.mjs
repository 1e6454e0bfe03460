import { setTimeout as delay } from 'node:timers/promises'
import { latencyOf } from '../../build/bench/harness/figures.js'
import { whyNoNamespaces } from '../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { CLIENT_PORT, SYSTEMS as SERVERS } from '../outages/systems.mjs'
import { aptLine } from '../peers/packages.mjs'
import { labelOf, requireServers } from '../stores/stores.mjs'
import { MajorityCluster } from './cluster.mjs'

const tutti = (confirm, failureTimeoutMs) => ({
  title: `\`'${confirm}'\``,
  library: 'tutti',
  optionsOf: ({ name, dir }) => ({
    group: 'bench',
    name,
    servers: 3,
    secret: false,
    log: { dir },
    confirm,
    failureTimeoutMs,
  }),
})

const etcd = {
  ...SERVERS.etcd,
  command: (...servers) => [...SERVERS.etcd.command(...servers), '--pre-vote', '--log-outputs', 'stdout'],
  optionsOf: () => ({ url: `http://127.0.0.1:${CLIENT_PORT}` }),
}

async function timed({ client }, ...command) {
  const durationsMs = Float64Array.from(await client.ask(command))
  const { p50Ms, p99Ms } = latencyOf(durationsMs)
  return { p50Ms, p99Ms, longestMs: durationsMs.reduce((a, b) => Math.max(a, b)) }
}

/** Each takes the server with the caller and the one with the trouble, and returns the figures. */
const TROUBLES = {
  async none(_cluster, [caller], { seconds, inFlight }) {
    const latency = await timed(caller, 'single', seconds)
    const beginMs = performance.now()
    const writes = await caller.client.ask(['concurrent', { seconds: seconds / 2, inFlight }])
    return { ...latency, writesPerSecond: (1_000 * writes) / (performance.now() - beginMs) }
  },
  async pauses(_cluster, [caller, { daemon, client }], { seconds, pauseMs }) {
    const pauseEachSecond = async server => {
      for (let i = 0; i < seconds; i++) {
        server.signal('SIGSTOP')
        await delay(pauseMs)
        server.signal('SIGCONT')
        await delay(1_000 - pauseMs)
      }
    }
    return (await Promise.all([timed(caller, 'single', seconds), pauseEachSecond(daemon ?? client)]))[0]
  },
  async 'far away'(cluster, [caller, troubled], { seconds }) {
    cluster.plug(troubled, 'far')
    return timed(caller, 'single', seconds).finally(() => cluster.plug(troubled, 'near'))
  },
  async 'host dies'(cluster, [caller, troubled], { seconds, failureTimeoutMs, perSecond }) {
    cluster.plug(troubled, 'none')
    const load = { seconds: failureTimeoutMs / 1_000 + seconds / 2, perSecond }
    return timed(caller, 'steady', load).finally(() => cluster.plug(troubled, 'near'))
  },
}

/** Yields a list of `[label, figures]` for each round, until the caller stops. The systems take turns. */
export async function* measure(settings) {
  const obstacle = whyNoNamespaces()
  if (obstacle !== undefined) throw new Error(obstacle)
  requireServers([etcd, { program: 'socat', remedy: aptLine(['socat']) }])
  const { failureTimeoutMs, warmUpSeconds } = settings
  const clusters = new Map()
  try {
    for (const system of [tutti('majority', failureTimeoutMs), tutti('all', failureTimeoutMs), etcd]) {
      const cluster = new MajorityCluster()
      clusters.set(labelOf(system), cluster)
      await cluster.start(system, settings)
      await TROUBLES.none(cluster, await cluster.followers(), { ...settings, seconds: warmUpSeconds })
    }
    for (;;) {
      const round = []
      for (const [trouble, play] of Object.entries(TROUBLES)) {
        const rows = await measureShuffled(clusters, async ([label, cluster]) => {
          const figures = await play(cluster, await cluster.followers(), settings)
          // Its recovery must not disturb the next system.
          await cluster.followers()
          return [`${trouble}: ${label}`, figures]
        })
        round.push(...rows)
      }
      yield round
    }
  } finally {
    for (const cluster of clusters.values()) await cluster.stop()
  }
}
