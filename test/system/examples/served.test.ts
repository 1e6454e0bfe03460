import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { runHere } from '../../cli/run-here.js'
import { freePort, freeRange } from '../../ports.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

function deployment() {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-served-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  const env = { PEERS: '127.0.0.1', TUTTI_SECRET: randomBytes(32).toString('hex') }
  const port = freeRange()
  return {
    cwd,
    async serve(name: string) {
      const args = `serve orders --name ${name} --http 0 --interface 127.0.0.1 --peers 127.0.0.1 --port ${port}`
      const child = examples({ cwd, env })('../dist/src/cli/main.js', ...args.split(' '))
      const [url] = await child.shows(/http:\S+\//)
      return { child, url, probe: async (path: string) => (await fetch(url + path)).status }
    },
    async startApp() {
      const PORT = `${freePort()}`
      const child = examples({ env: { ...env, PORT }, join: { port } })('served/app.mjs')
      await child.shows(/^(?=.*listening)(?=.*this process leads)/s)
      return { child, url: `http://127.0.0.1:${PORT}/` }
    },
  }
}

test.each(['localhost', '70000', '::1:80'])('tutti serve refuses --http %s', async address => {
  const { code, stderr } = await runHere('serve', 'orders', '--interface', '127.0.0.1', '--http', address)
  expect([code, stderr]).toEqual([2, expect.stringContaining('0.0.0.0:7476')])
})

test('a server that waits for the others is live but not healthy, and stops cleanly', { tags: 'slow' }, async () => {
  const { child, url, probe } = await deployment().serve('a')
  await child.shows('needs all 3 servers')
  expect([await probe('livez'), await probe('healthz')]).toEqual([200, 503])
  const [response] = await once(get(url, { headers: { host: 'other.example' } }), 'response')
  expect(response.resume().statusCode).toBe(403)
  expect(await child.kill('SIGTERM')).toBe(0)
})

test("the guide's orders outlive the application and all servers", { tags: 'slow' }, async () => {
  const { cwd, serve, startApp } = deployment()
  const servers = await Promise.all(['a', 'b', 'c'].map(serve))
  for (const { probe } of servers) await expect.poll(() => probe('healthz')).toBe(200)
  expect(await (await fetch(`${servers[0].url}metrics`)).text()).toContain('tutti_lag_seconds')
  expect(existsSync(join(cwd, 'data/a'))).toBe(true)
  const first = await startApp()
  expect(await (await fetch(`${first.url}apples`, { method: 'POST' })).text()).toBe('1')
  await first.child.kill('SIGTERM')
  expect(await servers[0].child.kill('SIGTERM')).toBe(0)
  await Promise.all(servers.map(({ child }) => child.kill()))

  await Promise.all(['a', 'c'].map(serve))
  expect(await (await fetch((await startApp()).url)).json()).toEqual({ 1: 'apples' })
})
