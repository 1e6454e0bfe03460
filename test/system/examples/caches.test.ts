// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

const run = examples({ join: { expect: 3, failureTimeoutMs: 10_000 } })
afterEach(killExamples)

test('three servers change the same keys at once, and have equal caches', async () => {
  const servers = Array.from({ length: 3 }, () => run('caches/server.mjs', '0'))
  const urls = await Promise.all(servers.map(async server => (await server.shows(/^http.+/m))[0]))
  const paths = Array.from({ length: 100 }, (_, i) => `/price-${i}`)
  const change = (url: string) => fetch(url, { method: 'PUT', body: `from ${url}` })
  await Promise.all(paths.flatMap(path => urls.map(url => change(url + path))))

  const entriesOf = (url: string) => Promise.all(paths.map(async path => (await fetch(url + path)).text()))
  const differentCaches = async () => new Set((await Promise.all(urls.map(entriesOf))).map(String)).size
  await expect.poll(differentCaches).toBe(1)
  expect((await entriesOf(urls[0])).every(entry => entry.startsWith('from http'))).toBe(true)

  const apples = async () => (await fetch(`${urls[1]}/apples`)).text()
  await fetch(`${urls[0]}/apples`, { method: 'PUT', body: 'in stock' })
  await expect.poll(apples).not.toContain('not in the cache')
  expectShown('docs/integrations/caches.md', 'apples', await apples())
})
