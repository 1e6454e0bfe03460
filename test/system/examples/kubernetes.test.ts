// @module-tag slow

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { freePort, freeRange } from '../../ports.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('a pod is live while it waits, and ready with the others', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-pods-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const env = { PEERS: '127.0.0.1', TUTTI_SECRET: randomBytes(32).toString('hex') }
  const group = { port: freeRange() }
  const start = (name: string) => {
    const port = freePort()
    const own = { ...env, POD_NAME: name, LOG_DIR: join(dir, name), STATUS_PORT: `${port}` }
    const pod = examples({ env: own, join: group })('kubernetes/member.mjs')
    return { pod, probe: async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status }
  }
  const first = start('orders-0')
  await expect.poll(() => first.probe('/livez')).toBe(200)
  expect(await first.probe('/healthz')).toBe(503)
  const pods = [first, start('orders-1'), start('orders-2')]
  for (const { probe } of pods) await expect.poll(() => probe('/healthz')).toBe(200)
  for (const { pod } of pods) expect(await pod.kill('SIGTERM')).toBe('SIGTERM')
})
