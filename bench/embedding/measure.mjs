import { mkdtempSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { latencyOf } from '../../build/bench/harness/figures.js'
import { Forked } from '../../build/bench/harness/forked.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { Workspace } from '../harness/workspace.mjs'
import { LineProcess } from '../peers/line-process.mjs'
import { LOADS } from './loads.mjs'

export const SETTINGS = {
  loads: Object.keys(LOADS),
  seconds: 4,
  perSecond: 50,
  warmUpSeconds: 10,
  stallMs: 2_500,
  perSecondInStall: 200,
  keys: 100,
  valueBytes: 100,
}

/**
 * Starts forms of forms.mjs, and measures them in turns until the caller stops. Yields a list of
 * `[situation, form, figures]` for each round.
 */
export async function* measure(forms, settings) {
  const workspace = new Workspace()
  const { dir, keep } = workspace
  try {
    const deployments = new Map()
    for (const form of forms) deployments.set(form, await start(form, mkdtempSync(`${dir}/`), settings, keep))
    for (let seed = 1; ; seed++) {
      const round = []
      for (const load of settings.loads) {
        const runOne = async ([form, { hosts }]) => [
          LOADS[load].title,
          form,
          await run(hosts, { ...settings, load, seed }),
        ]
        round.push(...(await measureShuffled(deployments, runOne)))
      }
      for (const [form, deployment] of deployments)
        round.push(['one client is stalled, another joins', form, await joinInStall(deployment, settings)])
      yield round
    }
  } finally {
    await workspace.stop()
  }
}

/** The first of the `hosts` is the caller, whose server does not order the writes. `keep` takes each new process. */
async function start({ start, library }, dir, settings, keep) {
  const setups = await start(dir, (command, env) => keep(new LineProcess(command.map(String), env)))
  const program = new URL('./application.mjs', import.meta.url)
  const hosts = setups.map(options => keep(new Forked(program, { ...settings, library, options })))
  const [stalled, joiner] = hosts.splice(3)
  await Promise.all(hosts.map(host => host.ask(['connect'])))
  if (await hosts[0].ask(['isLeader'])) hosts.reverse()
  await hosts[0].ask(['warmUp', settings.warmUpSeconds])
  return { hosts, stalled, joiner }
}

async function run(hosts, job) {
  const [durationsMs] = await Promise.all(hosts.map((host, rank) => host.ask(['run', { ...job, rank }])))
  return { ...latencyOf(Float64Array.from(durationsMs)), longestMs: Math.max(...durationsMs) }
}

/** The writes go on for a second after the stall, when a join that has waited takes place. */
async function joinInStall({ hosts, stalled, joiner }, { stallMs, perSecondInStall }) {
  await stalled.ask(['connect'])
  const [figures] = await Promise.all([
    run(hosts, { load: 'idle', seconds: stallMs / 1_000 + 1, perSecond: perSecondInStall }),
    stalled.ask(['stall', stallMs]),
    delay(stallMs / 5).then(() => joiner.ask(['connect'])),
  ])
  for (const client of [stalled, joiner]) await client.ask(['disconnect'])
  return figures
}
