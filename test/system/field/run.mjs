// Plays all scenarios and prints a line for each: `npm run field [-- --only TEXT] [--jobs N] [--details] [--sealed]`. Needs root.
// With --details, the members of a wrong scenario follow its line. With --sealed, every group has a secret.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const REMOVE_MS_MAX = 10_000
const POLL_MS = 50
const root = fileURLToPath(new URL('../../..', import.meta.url))
const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    jobs: { type: 'string', default: '3' },
    details: { type: 'boolean', default: false },
    sealed: { type: 'boolean', default: false },
  },
})
const reporter = '--reporter=./test/system/real/line-reporter.mjs'
const vitest = ['node_modules/vitest/vitest.mjs', 'run', 'test/system/real/field.test.ts', reporter]
const child = spawn(process.execPath, [...vitest, `--maxConcurrency=${values.jobs}`], {
  cwd: root,
  env: {
    ...process.env,
    FULL: '1',
    FIELD_ONLY: values.only,
    FIELD_DETAILS: values.details ? '1' : '0',
    TUTTI_SECRET: values.sealed ? 'the secret of the lab' : undefined,
  },
  stdio: ['ignore', 'inherit', 'inherit'],
  detached: true,
})
// After a signal, the test runner ends before its workers have removed their hosts. So all its processes get the signal.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.kill(-child.pid, signal))
const [code] = await once(child, 'exit')
process.exitCode = code ?? 1
for (const endMs = performance.now() + REMOVE_MS_MAX; isAlive(-child.pid) && performance.now() < endMs; )
  await delay(POLL_MS)

function isAlive(group) {
  try {
    return process.kill(group, 0)
  } catch {
    return false
  }
}
