import { mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { Workspace } from '../harness/workspace.mjs'
import { LineProcess } from '../peers/line-process.mjs'
import { STORES } from '../stores/stores.mjs'

const MEMBER = new URL('./member.mjs', import.meta.url)
const NAMES = ['a', 'b', 'c']

/**
 * A cluster is a function that starts three processes, with their files in `dir`, and passes each one to `keep`. It
 * returns their ids, and a function that describes their membership.
 *
 * @param isServer  whether the members have logs, `servers: 3` and an open map
 */
export const tuttiCluster = isServer => async (dir, keep) => {
  const common = { ...freeGroup(NAMES.length + 1), interface: '127.0.0.1' }
  const optionsOf = name =>
    isServer ? { servers: NAMES.length, log: { dir: `${dir}/${name}` }, hasMap: true } : { expect: NAMES.length }
  const members = NAMES.map(name => keep(new Forked(MEMBER, { ...common, ...optionsOf(name), name })))
  const all = command => Promise.all(members.map(member => member.ask(command)))
  return { pids: (await all('open')).map(({ pid }) => pid), membership: async () => JSON.stringify(await all('view')) }
}

export async function etcdCluster(dir, keep) {
  const servers = []
  await STORES.etcd.start(dir, command => {
    servers.push(keep(new LineProcess(command)))
    return servers.at(-1)
  })
  return { pids: servers.map(({ pid }) => pid), membership: () => '' }
}

/**
 * Runs all clusters at the same time, so that they share the conditions. Yields the figures of each one's average
 * process for one round after another. They are null if the membership changed meanwhile, because the cluster was not
 * idle then.
 */
export async function* measure(clusters, { warmUpSeconds, seconds }) {
  const workspace = new Workspace()
  const { dir, keep } = workspace
  try {
    const running = await Promise.all(clusters.map(start => start(mkdtempSync(`${dir}/`), keep)))
    const memberships = () => Promise.all(running.map(({ membership }) => membership()))
    await delay(1_000 * warmUpSeconds)
    while (true) {
      const before = await memberships()
      const figures = await Promise.all(running.map(({ pids }) => figuresOf(pids, seconds)))
      const after = await memberships()
      yield figures.map((each, i) => (before[i] === after[i] ? each : { cpuPercent: null, wakeUps: null }))
    }
  } finally {
    await workspace.stop()
  }
}

async function figuresOf(pids, seconds) {
  const before = usageOf(pids)
  await delay(1_000 * seconds)
  const after = usageOf(pids)
  const rateOf = key => (after[key] - before[key]) / (after.atMs - before.atMs) / pids.length
  return { cpuPercent: 100 * rateOf('cpuMs'), wakeUps: 1_000 * rateOf('sleeps') }
}

/** Sums over all threads. The CPU time in /proc/PID/stat has steps of 10 ms, which are too coarse here. */
function usageOf(pids) {
  const threads = pids.flatMap(pid => readdirSync(`/proc/${pid}/task`).map(id => `/proc/${pid}/task/${id}`))
  const sum = (file, pattern) =>
    threads.reduce((total, thread) => total + Number(pattern.exec(readFileSync(`${thread}/${file}`, 'utf8'))[1]), 0)
  return {
    atMs: performance.now(),
    cpuMs: sum('schedstat', /^(\d+)/) / 1e6,
    sleeps: sum('status', /^voluntary_ctxt_switches:\s*(\d+)/m),
  }
}
