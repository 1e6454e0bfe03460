import { randomInt } from 'node:crypto'
import { createReadStream, readdirSync } from 'node:fs'
import { finished } from 'node:stream/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { Forked } from '../../build/bench/harness/forked.js'
import { Workspace } from '../harness/workspace.mjs'

const MEMBER = new URL('./member.mjs', import.meta.url)

export const measureRestart = bytes => measure(run => restart(run, bytes))
export const measureJoiner = (bytes, hasLog, perSecond) => measure(run => joiner(run, bytes, hasLog, perSecond))

/** Gives the workload a directory and a way to start members, and removes both afterwards. */
async function measure(workload) {
  const workspace = new Workspace()
  const { dir, keep } = workspace
  const port = randomInt(20_000, 32_000)
  const start = (name, hasLog, settings) => {
    // The workloads decide when a checkpoint is written. JSON has no Infinity.
    const log = { dir: `${dir}/${name}`, checkpointBytes: Number.MAX_SAFE_INTEGER }
    const options = { name, port, interface: '127.0.0.1', log: hasLog ? log : undefined }
    return keep(new Forked(MEMBER, { options, ...settings }))
  }
  try {
    return await workload({ dir, start })
  } finally {
    await workspace.stop()
  }
}

/** One member writes messages of 1,000 B, is killed, and receives them again. The files are in the page cache. */
async function restart({ dir, start }, bytes) {
  const first = start('a', true, { stateBytes: 0 })
  await first.ask(['join'])
  await first.ask(['write', bytes / 1_000])
  await first.stop()
  const beginMs = performance.now()
  for (const file of readdirSync(`${dir}/a`).filter(file => file.endsWith('.seg')))
    await finished(createReadStream(`${dir}/a/${file}`, { highWaterMark: 1 << 20 }).resume())
  const readMs = performance.now() - beginMs
  const { joinMs, readyMs, messages } = await start('a', true, { stateBytes: 0 }).ask(['join'])
  if (messages !== bytes / 1_000) throw new Error(`the restarted member has ${messages} messages`)
  return {
    'files alone, ms': readMs,
    'join, ms': joinMs,
    'all messages, ms': readyMs,
    'times the files': readyMs / readMs,
  }
}

/** Two members send while a third one joins. `perSecond` is their combined rate, or 0 for the full rate. */
async function joiner({ start }, bytes, hasLog, perSecond) {
  const [a, b] = ['a', 'b'].map(name => start(name, hasLog, { stateBytes: bytes }))
  const c = start('c', hasLog, { stateBytes: bytes, isJoiner: true })
  await Promise.all([a, b, c].map(member => member.ask(['sample'])))
  for (const member of [a, b]) await member.ask(['join'])
  if (hasLog) await a.ask(['write', 1])
  // The second checkpoint releases the messages before the first one, so that a joiner needs the state.
  if (hasLog) for (const member of [a, a, b, b]) await member.ask(['checkpoint'])
  for (const member of [a, b]) await member.ask(['send', perSecond / 2])
  await delay(1_000)
  const first = await b.ask(['sample'])
  await delay(2_000)
  const before = await b.ask(['sample'])
  const { readyMs, extraBytes } = await c.ask(['join'])
  const after = await b.ask(['sample'])
  const rate = (from, to) => (1_000 * (to.messages - from.messages)) / (to.atMs - from.atMs)
  return {
    seconds: readyMs / 1_000,
    'messages/s before': rate(first, before),
    '% of that meanwhile': (100 * rate(before, after)) / rate(first, before),
    'MB beyond the state': extraBytes / 1e6,
  }
}
