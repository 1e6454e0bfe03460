import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../ports.js'

const SOURCES = new URL('../../build/src', import.meta.url)

/** Joins a group, reserves 256 MiB for messages, and prints the number of scavenges and who can see `gc`. */
const PROGRAM = `
  import { constants, PerformanceObserver } from 'node:perf_hooks'
  import { setImmediate as nextTurn } from 'node:timers/promises'
  import { runInNewContext } from 'node:vm'
  import { reserve } from '${SOURCES}/copies.js'
  import { join } from '${SOURCES}/index.js'

  await (await join('scavenger', { interface: '127.0.0.1', port: ${freePort()} })).leave()
  let scavenges = 0
  new PerformanceObserver(list => {
    scavenges += list.getEntries().filter(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MINOR).length
  }).observe({ entryTypes: ['gc'] })
  for (let i = 0; i < 4_096; i++) reserve(65_536)
  for (let i = 0; i < 3; i++) await nextTurn()
  console.log(JSON.stringify({ scavenges, gc: [typeof gc, runInNewContext('typeof gc')] }))`

test.each([
  [[], 'undefined'],
  [['--expose-gc'], 'function'],
])('copies are scavenged every 8 MiB, and the flags %j keep their effect', async (flags, type) => {
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '--input-type=module', '--eval', PROGRAM])
  const { scavenges, gc } = JSON.parse(stdout)
  expect(scavenges).toBeGreaterThanOrEqual(32)
  expect(gc).toEqual([type, type])
})
