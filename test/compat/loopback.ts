import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { JoinOptions } from 'tutti'
import { onTestFinished, vi } from 'vitest'
import { freePort } from '../ports.js'

/** Options for the members of one group on real sockets. The long timeout tolerates a busy machine. */
export const loopback = (): JoinOptions => ({
  interface: '127.0.0.1',
  port: freePort(),
  failureTimeoutMs: 10_000,
  waiting() {},
})

export const until = (condition: () => unknown): Promise<unknown> =>
  vi.waitUntil(condition, { timeout: 60_000, interval: 10 })

/** A directory that is removed after the current test. */
export function temporaryDirectory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-compat-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }))
  return dir
}
