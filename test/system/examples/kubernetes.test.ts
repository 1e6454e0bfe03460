// @module-tag slow

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { freePort, freeRange } from '../../ports.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

const SERVERS = ['orders-0', 'orders-1', 'orders-2']

/** The value that a manifest gives to an environment variable. */
function valueIn(manifest: string, variable: string): string | undefined {
  const text = readFileSync(new URL(`../../../examples/kubernetes/${manifest}`, import.meta.url), 'utf8')
  return new RegExp(`name: ${variable}, value: "?([^" ]+)`).exec(text)?.[1]
}

test.each(['with-logs.yaml', 'without-logs.yaml', 'serve.yaml'])('%s lists its first three pods', manifest => {
  expect(valueIn(manifest, 'SERVERS')).toBe(SERVERS.join())
})

test.each([
  ['with-logs.yaml', SERVERS],
  ['without-logs.yaml', []],
])('%s: a pod is live while it waits, and ready with the servers, also a further one', async (manifest, logs) => {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-pods-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const env = {
    KUBERNETES_SERVICE_HOST: '127.0.0.1',
    PEERS: '127.0.0.1',
    SERVERS: valueIn(manifest, 'SERVERS'),
    TUTTI_SECRET: randomBytes(32).toString('hex'),
  }
  const group = { port: freeRange() }
  const start = (name: string) => {
    const port = freePort()
    const log = valueIn(manifest, 'LOG_DIR') && { LOG_DIR: join(dir, name) }
    const own = { ...env, ...log, POD_NAME: name, STATUS_PORT: `${port}` }
    const pod = examples({ env: own, join: group })('kubernetes/member.mjs')
    return { pod, probe: async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status }
  }
  const first = start('orders-0')
  await expect.poll(() => first.probe('/livez')).toBe(200)
  expect(await first.probe('/healthz')).toBe(503)
  const pods = [first, ...['orders-1', 'orders-2', 'orders-3', 'orders-4'].map(start)]
  for (const { probe } of pods) await expect.poll(() => probe('/healthz')).toBe(200)
  expect(readdirSync(dir).toSorted()).toEqual(logs)
  for (const { pod } of pods.toReversed()) expect(await pod.kill('SIGTERM')).toBe('SIGTERM')
})
