import { fork, spawnSync } from 'node:child_process'
import { on } from 'node:events'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { cpus, release, tmpdir, totalmem, type } from 'node:os'
import { version } from '../../build/src/base/version.js'

/** A published figure is the median of at least this many rounds. */
export const ROUNDS_MIN = 5
/** Failed rounds are repeated, until this many of one section have failed. */
const FAILED_ROUNDS_MAX = 3
/** A round that takes this many times as long as expected counts as hung. */
const PATIENCE = 3
const ROUND_MS_MIN = 60_000
/** Time for a terminated round to remove its network namespaces. */
const GRACE_MS = 3_000

/**
 * Measures sections, given as [name, URL], in that order. Calls `save(name, result)` after each one that completed a
 * round. Returns descriptions of what failed or was cut short.
 */
export async function measureSections(modules, { rounds, minutes = Infinity, smoke }, save, log) {
  const deadlineMs = performance.now() + minutes * 60_000
  const problems = []
  const sections = []
  for (const [name, url] of modules) {
    try {
      const { default: section } = await import(url.href)
      const settings = { ...section.settings, ...(smoke && section.smoke) }
      sections.push({ ...section, name, url, settings, rounds: smoke || section.isSimulated ? 1 : rounds })
    } catch (error) {
      problems.push(`${name}: ${error.message}`)
    }
  }
  const totalSeconds = sections.reduce((sum, section) => sum + expectedSeconds(section), 0)
  if (!smoke) log(`This will take about ${Math.ceil(totalSeconds / 60)} min.`)
  for (const section of sections) {
    const { name } = section
    const beginMs = performance.now()
    try {
      const result = await measure(section, deadlineMs, smoke ? 1 : FAILED_ROUNDS_MAX, log)
      if (result.rounds < section.rounds)
        problems.push(`${name}: ${result.rounds} of ${section.rounds} rounds completed`)
      if (Object.values(result.rows).flatMap(Object.values).flat().includes(null))
        problems.push(`${name}: a run failed`)
      if (result.rounds > 0) save(name, result)
    } catch (error) {
      problems.push(`${name}: ${error.message}`)
    }
    log(`${name} took ${secondsSince(beginMs)} s${smoke ? '' : ` (expected: ${expectedSeconds(section)} s)`}`)
  }
  return problems
}

const expectedSeconds = ({ setUpSeconds = 0, rounds, roundSeconds }) => setUpSeconds + rounds * roundSeconds
const secondsSince = beginMs => Math.round((performance.now() - beginMs) / 1_000)

async function measure(section, deadlineMs, failedRoundsMax, log) {
  const { name, columns, settings, rounds, isSimulated } = section
  const method = `${section.method(settings)}${section.warmRounds ? ' The warm processes stay up for all rounds.' : ''}`
  const result = { ...conditions(), method, isSimulated, rounds: 0, failedRounds: 0, columns, rows: {} }
  const beginMs = performance.now()
  const addRound = rows => {
    for (const row of rows) add(result, row)
    log(`${name}: round ${++result.rounds} of ${rounds} done after ${secondsSince(beginMs)} s`)
  }
  while (result.rounds < rounds && result.failedRounds < failedRoundsMax && performance.now() < deadlineMs) {
    try {
      const count = section.warmRounds ? rounds - result.rounds : 1
      for await (const rows of runRounds(section, count, deadlineMs)) addRound(rows)
    } catch (error) {
      result.failedRounds++
      log(`${name}: ${error.message}`)
    }
  }
  return result
}

function add({ rows, columns }, [label, figures]) {
  rows[label] ??= {}
  for (const key of Object.keys(columns).filter(key => key in figures)) {
    rows[label][key] ??= []
    rows[label][key].push(figures[key] === null ? null : Number(figures[key].toPrecision(5)))
  }
}

/**
 * Yields the rows of each round. The rounds run in a process group and a temporary directory of their own, so that a
 * failure leaves nothing behind.
 */
async function* runRounds(section, rounds, deadlineMs) {
  const { url, settings } = section
  const dir = mkdtempSync(`${tmpdir()}/tutti-`)
  // A server under test may run as another user.
  chmodSync(dir, 0o711)
  const child = fork(new URL('./round.mjs', import.meta.url), [url.href, JSON.stringify({ settings, rounds })], {
    detached: true,
    execArgv: [],
    env: { ...process.env, TMPDIR: dir },
  })
  const end = signal => {
    signalGroup(child.pid, signal)
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
  }
  const interrupt = () => end('SIGTERM')
  const hungMs = Math.max(ROUND_MS_MIN, PATIENCE * expectedSeconds({ ...section, rounds: 1 }) * 1_000)
  let timers = []
  const awaitRound = () => {
    const limitMs = Math.max(0, Math.min(hungMs, deadlineMs - performance.now()))
    timers.forEach(clearTimeout)
    timers = [
      setTimeout(signalGroup, limitMs, child.pid, 'SIGTERM'),
      setTimeout(signalGroup, limitMs + GRACE_MS, child.pid, 'SIGKILL'),
    ]
  }
  process.once('exit', interrupt)
  try {
    let done = 0
    awaitRound()
    for await (const [rows] of on(child, 'message', { close: ['close'] })) {
      yield rows
      done++
      awaitRound()
    }
    if (done === rounds) return
    const ending = child.signalCode ?? `exit code ${child.exitCode}`
    throw new Error(`the round ended with ${ending} (time limit: ${Math.round(hungMs / 1_000)} s)`)
  } finally {
    timers.forEach(clearTimeout)
    process.off('exit', interrupt)
    end('SIGKILL')
  }
}

function signalGroup(pid, signal) {
  try {
    process.kill(-pid, signal)
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}

function conditions() {
  const hardware = `${cpus().length} cores (${cpus()[0].model}), ${Math.round(totalmem() / 2 ** 30)} GiB`
  const system = `${type()} ${release().split('-')[0]}, Node.js ${process.versions.node}`
  return {
    version,
    commit: spawnSync('git', ['rev-parse', '--short', 'HEAD'], { encoding: 'utf8' }).stdout?.trim(),
    date: new Date().toISOString().slice(0, 10),
    machine: `${hardware}, ${system}${process.getuid() === 0 ? ', as root' : ''}`,
  }
}
