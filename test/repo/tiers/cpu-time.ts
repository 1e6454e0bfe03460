/** Runs before each test file, and notes its CPU time for scripts/file-times.mjs. A worker runs one file at a time. */
import { afterAll } from 'vitest'

const before = process.cpuUsage()

// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern here
afterAll(({}, file) => {
  const { user, system } = process.cpuUsage(before)
  Object.assign(file.meta, { cpuMs: (user + system) / 1_000 })
})
