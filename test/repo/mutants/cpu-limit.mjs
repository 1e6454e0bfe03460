// Kills a test worker that a mutant has sent into an endless loop. The limit is on CPU time, which does not depend on
// the load of the machine. A thread checks it, because the loop blocks all timers.
import { Worker } from 'node:worker_threads'
import { beforeEach } from 'vitest'
import { byTier } from '../../tier.js'

const TEST_CPU_SECONDS_MAX = byTier(15, 300)

const watchdog = `
  let start = process.cpuUsage()
  require('node:worker_threads').parentPort.on('message', () => (start = process.cpuUsage()))
  setInterval(() => {
    if (process.cpuUsage(start).user > ${TEST_CPU_SECONDS_MAX}e6) process.kill(process.pid, 'SIGKILL')
  }, 500)`

globalThis.cpuWatchdog ??= new Worker(watchdog, { eval: true, execArgv: [] })
globalThis.cpuWatchdog.unref()
beforeEach(() => globalThis.cpuWatchdog.postMessage('next test'))
