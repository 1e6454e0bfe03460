// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

const run = examples({ join: { expect: 3, failureTimeoutMs: 10_000 } })
afterEach(killExamples)

test('three servers count a parallel burst against one limit of 100', async () => {
  const servers = Array.from({ length: 3 }, () => run('rate-limit/server.mjs', '0'))
  const urls = await Promise.all(servers.map(async server => (await server.shows(/^http.+/m))[0]))
  const statusOf = async (url: string) => (await fetch(url)).status
  const statuses = await Promise.all(Array.from({ length: 180 }, (_, i) => statusOf(urls[i % 3])))
  expect(statuses.filter(status => status === 200).length).toBeGreaterThanOrEqual(100)
  // Each of them has received 60 requests, so it would accept 40 more if it counted alone. The poll makes fewer.
  for (const url of urls) await expect.poll(() => statusOf(url), { interval: 500, timeout: 15_000 }).toBe(429)
  expectShown('docs/integrations/rate-limit.md', 'refusal', await (await fetch(urls[1])).text())
})
