// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'

const OWNER = fileURLToPath(new URL('lan-owner.mjs', import.meta.url))

const namespacesOf = (pid: number) => readdirSync('/var/run/netns').filter(name => name.startsWith(`tutti-${pid}-`))
/** A zombie has no command line. */
const isRunning = (pid: number) => existsSync(`/proc/${pid}`) && readFileSync(`/proc/${pid}/cmdline`, 'utf8') !== ''

describe.skipIf(whyNoNamespaces() !== undefined)('network namespaces (root only)', () => {
  it.each([
    ['their process', 1],
    ['its whole process group, as from a terminal', -1],
  ])('are removed although further signals reach %s', async (_, sign) => {
    const owner = spawn(process.execPath, [OWNER], { detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
    const pid = owner.pid!
    const [guest] = await once(owner.stdout, 'data')
    expect(namespacesOf(pid)).toHaveLength(4)

    // One signal begins the removal, and one more follows each namespace that has gone.
    for (let left = 5; owner.exitCode === null && owner.signalCode === null; await delay(1)) {
      if (namespacesOf(pid).length === left) continue
      left = namespacesOf(pid).length
      process.kill(sign * pid, 'SIGINT')
    }
    expect(owner.signalCode).toBe('SIGINT')
    expect(namespacesOf(pid)).toEqual([])
    await expect.poll(() => isRunning(Number(guest))).toBe(false)
  })
})
