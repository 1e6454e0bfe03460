import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

const REMOVE_MS_MAX = 10_000
const POLL_MS = 50

/** Runs a test file of test/system/real that prints a line for each scenario, and takes its exit code. */
export async function play(file, env, ...flags) {
  const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--reporter=./test/system/real/line-reporter.mjs']
  const child = spawn(process.execPath, [...vitest, `test/system/real/${file}.test.ts`, ...flags], {
    cwd: fileURLToPath(new URL('../../..', import.meta.url)),
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit'],
    detached: true,
  })
  // After a signal, the test runner ends before its workers have removed their hosts. So all its processes get the signal.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.kill(-child.pid, signal))
  const [code] = await once(child, 'exit')
  process.exitCode = code ?? 1
  for (const endMs = performance.now() + REMOVE_MS_MAX; isAlive(-child.pid) && performance.now() < endMs;)
    await delay(POLL_MS)
}

function isAlive(group) {
  try {
    return process.kill(group, 0)
  } catch {
    return false
  }
}
