// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { type Example, examples, killExamples } from './example.js'

const run = examples({ env: { PORT: '0' } })
afterEach(killExamples)

/** The address at which an example answers. */
async function urlOf(server: Example): Promise<string> {
  const [, port] = await server.shows(/on port (\d+)/)
  return `http://127.0.0.1:${port}`
}

test('settings: each server has the changes of the others, also one that was killed and starts again', async () => {
  const servers = [1, 2, 3].map(() => run('shared-map/settings.mjs'))
  const [first, second] = await Promise.all(servers.map(urlOf))
  const save = async () => (await fetch(`${first}/dark-mode`, { method: 'PUT', body: 'on' })).text()
  await expect.poll(save).toBe('saved at all servers\n')
  const read = async () => (await fetch(`${second}/dark-mode`)).text()
  await expect.poll(read).toBe('on\n')

  await servers[0].kill()
  const returned = await urlOf(run('shared-map/settings.mjs'))
  expect(await (await fetch(`${returned}/dark-mode`)).text()).toBe('on\n')
  expect((await fetch(`${returned}/unknown`)).status).toBe(404)
})
