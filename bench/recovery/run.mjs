// Measures the restart from a long log, and a joiner with a large state:
// npm run build && node bench/recovery/run.mjs [--megabytes 1000] [--rounds 3] [--only TEXT]
import { randomInt } from 'node:crypto'
import { createReadStream, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { finished } from 'node:stream/promises'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { median } from '../../dist/bench/harness/figures.js'
import { Forked } from '../../dist/bench/harness/forked.js'

const text = value => ({ type: 'string', default: value })
const { values } = parseArgs({ options: { megabytes: text('1000'), rounds: text('3'), only: text('') } })
const BYTES = Number(values.megabytes) * 1e6

const workloads = {
  restart,
  'joiner, no logs, 5,000 messages/s': run => joiner(run, false, 5_000),
  'joiner, no logs, full rate': run => joiner(run, false, 0),
  'joiner, logs, 5,000 messages/s': run => joiner(run, true, 5_000),
  'joiner, logs, full rate': run => joiner(run, true, 0),
}

for (const [name, workload] of Object.entries(workloads)) {
  if (!name.includes(values.only)) continue
  const rounds = []
  while (rounds.length < Number(values.rounds)) rounds.push(await measure(workload))
  const figure = key => `${key}: ${Number(median(rounds.map(round => round[key])).toPrecision(3))}`
  console.log(`${name}\n  ${Object.keys(rounds[0]).map(figure).join('; ')}`)
}

/** Gives the workload a directory and a way to start members, and removes both afterwards. */
async function measure(workload) {
  const dir = mkdtempSync(`${tmpdir()}/tutti-bench-`)
  const port = randomInt(20_000, 32_000)
  const members = []
  const start = (name, hasLog, settings) => {
    // The workloads decide when a checkpoint is written. JSON has no Infinity.
    const log = { dir: `${dir}/${name}`, checkpointBytes: Number.MAX_SAFE_INTEGER }
    const options = { name, port, interface: '127.0.0.1', log: hasLog ? log : undefined }
    members.push(new Forked('./member.mjs', { options, ...settings }))
    return members.at(-1)
  }
  try {
    return await workload({ dir, start })
  } finally {
    await Promise.all(members.map(member => member.stop()))
    rmSync(dir, { recursive: true })
  }
}

/** One member writes messages of 1,000 B, is killed, and receives them again. The files are in the cache of the system. */
async function restart({ dir, start }) {
  const first = start('a', true, { stateBytes: 0 })
  await first.ask(['join'])
  await first.ask(['write', BYTES / 1_000])
  await first.stop()
  const beginMs = performance.now()
  for (const file of readdirSync(`${dir}/a`).filter(file => file.endsWith('.log')))
    await finished(createReadStream(`${dir}/a/${file}`, { highWaterMark: 1 << 20 }).resume())
  const readMs = performance.now() - beginMs
  const { joinMs, readyMs, messages } = await start('a', true, { stateBytes: 0 }).ask(['join'])
  if (messages !== BYTES / 1_000) throw new Error(`the restarted member has ${messages} messages`)
  return {
    'files alone, ms': readMs,
    'join, ms': joinMs,
    'all messages, ms': readyMs,
    'times the files': readyMs / readMs,
  }
}

/** Two members send while a third one joins. @param perSecond  of both together; 0: as fast as possible */
async function joiner({ start }, hasLog, perSecond) {
  const [a, b] = ['a', 'b'].map(name => start(name, hasLog, { stateBytes: BYTES }))
  const c = start('c', hasLog, { stateBytes: BYTES, isJoiner: true })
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
