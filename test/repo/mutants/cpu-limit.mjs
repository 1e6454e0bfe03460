// Kills a test worker that a mutant has sent into an endless loop. The limit is on CPU time, which does not depend on
// the load of the machine. A thread checks it, because the loop blocks all timers.
import { Worker } from 'node:worker_threads'

const FILE_CPU_SECONDS_MAX = 30

const watchdog = `
  let start = process.cpuUsage()
  require('node:worker_threads').parentPort.on('message', () => (start = process.cpuUsage()))
  setInterval(() => {
    if (process.cpuUsage(start).user > ${FILE_CPU_SECONDS_MAX}e6) process.kill(process.pid, 'SIGKILL')
  }, 500)`

globalThis.cpuWatchdog ??= new Worker(watchdog, { eval: true, execArgv: [] })
globalThis.cpuWatchdog.unref()
globalThis.cpuWatchdog.postMessage('next file')
