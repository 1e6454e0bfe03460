// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('registry: a killed server goes from the list, and its session lives on', async () => {
  const run = examples({ env: { PORT: '0', SESSION_MS: '600000' }, join: { failureTimeoutMs: 10_000 } })
  const servers = [1, 2, 3].map(() => run('registry/server.mjs'))
  const [first, second] = await Promise.all(
    servers.map(async server => `http://127.0.0.1:${(await server.shows(/on port (\d+)/))[1]}`),
  )
  const urls = async () =>
    Object.values<{ url: string }>(await (await fetch(`${second}/services`)).json()).map(({ url }) => url)
  await expect.poll(urls).toHaveLength(3)
  const token = (await (await fetch(`${first}/sessions`, { method: 'POST', body: 'ann' })).text()).trim()
  await servers[0].kill()
  await servers[1].shows('is gone (left)')
  expect(await urls()).not.toContain(first)
  expect(await (await fetch(`${second}/sessions/${token}`)).json()).toEqual({ user: 'ann', visits: 1 })
  expect((await fetch(`${second}/sessions/unknown`)).status).toBe(401)
})

test('registry: a session that is not used expires', async () => {
  const run = examples({ env: { PORT: '0', SESSION_MS: '1' }, join: { failureTimeoutMs: 10_000 } })
  const [server] = [1, 2, 3].map(() => run('registry/server.mjs'))
  const url = `http://127.0.0.1:${(await server.shows(/on port (\d+)/))[1]}/sessions`
  const token = (await (await fetch(url, { method: 'POST', body: 'ann' })).text()).trim()
  await expect.poll(async () => (await fetch(`${url}/${token}`)).status).toBe(401)
})
