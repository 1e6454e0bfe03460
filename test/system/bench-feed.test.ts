import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { BROKER_NAMES, BrokerProcess, whyNoBroker } from '../../bench/feed/brokers.js'
import type { FeedResult } from '../../bench/feed/run.js'
import { findProgram } from '../../bench/harness/programs.js'
import { runTutti } from '../cli/pipe-process.js'
import { runHere } from '../cli/run-here.js'

/** Makes an empty folder the whole PATH. */
function emptyPath(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-path-'))
  vi.stubEnv('PATH', dir)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(dir, { recursive: true })
  })
  return dir
}

describe('tutti bench feed', () => {
  it.each([
    ['--rates 0', 'from 1 to 10000'],
    ['--rates 100,x', 'whole number'],
    ['--bytes 7', 'from 8 to 8192'],
    ['--rates 1000,5 --seconds 1', 'needs 10 messages'],
    ['--sizes 100', '--sizes is not an option of `tutti bench feed`'],
    ['--baseline nowhere', 'nowhere is not a build of tutti'],
  ])('refuses %s', async (args, reason) => {
    const { code, stderr } = await runHere('bench', 'feed', ...args.split(' '))
    expect([code, stderr]).toEqual([2, expect.stringContaining(reason)])
  })

  it.runIf(process.platform === 'linux')('says how to get a server that is missing', ({ skip }) => {
    emptyPath()
    skip(findProgram('redis-server') !== undefined, 'redis-server is in a folder that is always searched')
    expect(whyNoBroker('Redis')).toBe('redis-server is not installed (Debian: apt-get install redis-server)')
  })

  it.runIf(process.platform === 'linux')('passes on why a server does not start', async () => {
    const server = join(emptyPath(), 'redis-server')
    writeFileSync(server, '#!/bin/sh\necho out of memory\nexit 1\n')
    chmodSync(server, 0o755)
    await expect(BrokerProcess.start('Redis')).rejects.toThrow('redis-server has not started: out of memory')
  })

  it('measures tutti, bare UDP and the brokers that are installed', { tags: 'slow' }, async () => {
    const args = '--rates 200 --warm-up 0.3 --seconds 1 --repetitions 1 --json'
    const { code, stdout, stderr } = await runTutti(['bench', 'feed', ...args.split(' ')])
    expect(code, stderr).toBe(0)
    const results: FeedResult[] = JSON.parse(stdout).feed
    const brokers = BROKER_NAMES.filter(name => whyNoBroker(name) === undefined)
    expect(results).toMatchObject(['tutti', 'bare UDP', ...brokers].map(system => ({ system, rate: 200 })))
    for (const { system, runs, totalMicros, publisherMicros, subscriberMicros, p50Ms, p99Ms } of results) {
      expect(Object.values(runs[0]).filter(figure => figure > 0)).toHaveLength(6)
      expect(p99Ms).toBeGreaterThanOrEqual(p50Ms)
      const brokerMicros = totalMicros - publisherMicros - 2 * subscriberMicros
      expect(brokerMicros > 0.001).toBe(system === 'NATS' || system === 'Redis')
    }
  })
})
