import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { io } from 'socket.io-client'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { runHere } from '../../cli/run-here.js'
import { freePort, freeRange } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'
import { withoutWaiting } from './without-waiting.js'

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
    async startChat(PORT = `${freePort()}`) {
      const child = examples({ env: { ...env, PORT }, join: { port } })('served/chat.mjs')
      await child.shows('listening')
      const url = `http://127.0.0.1:${PORT}/`
      const lines: string[] = []
      const socket = io(url, { transports: ['websocket'], reconnection: false }).on('line', line => lines.push(line))
      onTestFinished(() => void socket.close())
      await expect.poll(() => socket.connected).toBe(true)
      return { child, PORT, url, lines, login: async () => (await fetch(`${url}login/bob`, { method: 'POST' })).status }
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
  expectShown('docs/operations/clients.md', 'client', withoutWaiting(first.child))
  const number = await (await fetch(`${first.url}apples`, { method: 'POST' })).text()
  expectShown('docs/operations/clients.md', 'orders', number + (await (await fetch(first.url)).text()))
  await first.child.kill('SIGTERM')
  expect(await servers[0].child.kill('SIGTERM')).toBe(0)
  await servers[1].child.shows(/^view \d+: [bc], [bc]\n {2}because a left gracefully$/m)
  await Promise.all(servers.map(({ child }) => child.kill()))

  await Promise.all(['a', 'c'].map(serve))
  expect(await (await fetch((await startApp()).url)).json()).toEqual({ 1: 'apples' })
})

test.runIf(hasBrowser)(
  'the chat scales from 1 to 4 to 0 to 2 while the servers restart',
  { tags: 'soak', timeout: 180_000 },
  async () => {
    const { serve, startChat } = deployment()
    const servers = await Promise.all(['a', 'b', 'c'].map(serve))
    const restart = async (i: number) => {
      for (const { probe } of servers) await expect.poll(() => probe('healthz')).toBe(200)
      expect(await servers[i].child.kill('SIGTERM')).toBe(0)
      servers[i] = await serve('abc'[i])
    }
    const browser = await launchBrowser()
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    const enter = async (label: string, text: string, shown: string) => {
      await page.getByLabel(label).fill(text)
      await page.keyboard.press('Enter')
      await expect.poll(() => page.textContent('pre')).toContain(shown)
    }
    const first = await startChat()
    await page.goto(first.url)
    await enter('Name', 'ann', 'Welcome, ann.')

    const [, ...four] = await Promise.all([restart(0), first, startChat(), startChat(), startChat()])
    for (const { login } of four) expect(await login()).toBe(200)
    await Promise.all([restart(1), enter('Message', '<b>four</b>', 'ann: <b>four</b>')])
    for (const { lines } of four) await expect.poll(() => lines).toEqual(['ann: <b>four</b>'])
    expect(await first.login()).toBe(429)

    await Promise.all(four.map(({ child }) => child.kill('SIGTERM')))
    await restart(2)
    const second = await startChat()
    const two = [second, await startChat(first.PORT)]
    await enter('Message', 'two', 'ann: two')
    for (const { lines, login } of two) {
      await expect.poll(() => lines).toEqual(['ann: two'])
      expect(await login()).toBe(429)
    }
  },
)

test('a server whose host has a new name refuses to begin a log beside the old one', { tags: 'slow' }, async () => {
  const { cwd } = deployment()
  const args =
    `serve orders --servers 1 --interface 127.0.0.1 --peers "127.0.0.1" --http :0 --port ${freeRange()}`.split(' ')
  const start = (...more: string[]) => examples({ cwd })('../dist/src/cli/main.js', ...args, ...more)
  const old = start('--name', 'old-host', '--memory-share-max', '50%', '--packet-bytes', '1KiB')
  const [url] = await old.shows(/http:\S+\//)
  await expect.poll(async () => (await fetch(`${url}healthz`)).status).toBe(200)
  await old.kill('SIGTERM')
  const recreated = start()
  expect(await recreated.ended).not.toBe(0)
  expect(recreated.output).toContain('--name old-host --log data/old-host')
})
