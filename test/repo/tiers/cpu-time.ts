/** Runs before each test file, and notes its CPU time for scripts/file-times.mjs. A worker runs one file at a time. */
import { afterEach } from 'vitest'

const before = process.cpuUsage()

afterEach(({ task }) => {
  const { user, system } = process.cpuUsage(before)
  Object.assign(task.file.meta, { cpuMs: (user + system) / 1_000 })
})
