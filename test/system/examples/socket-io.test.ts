// @module-tag slow

import type { Page } from 'playwright-core'
import { io } from 'socket.io-client'
import { afterEach, expect, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { freePort } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { type Example, examples, killExamples } from './example.js'
import { withoutWaiting } from './without-waiting.js'

const run = examples({ join: { expect: 2 } })
afterEach(killExamples)

async function start(port: number): Promise<Example> {
  const server = run('socket-io/server.js', String(port))
  await server.shows('open http')
  return server
}

async function say(page: Page, name: string, text: string): Promise<void> {
  await page.fill('#name', name)
  await page.fill('#text', text)
  await page.click('button')
}

test('a client of one server receives the message of a client of the other one', async () => {
  const ports = [freePort(), freePort()]
  const [first] = await Promise.all(ports.map(start))
  expectShown('docs/integrations/socket-io.md', 'address', withoutWaiting(first))
  const clients = ports.map(port => io(`http://127.0.0.1:${port}`, { transports: ['websocket'] }))
  try {
    await Promise.all(clients.map(client => new Promise(resolve => client.once('server', resolve))))
    const received = new Promise(resolve => clients[1].once('say', (name, text) => resolve(`${name}: ${text}`)))
    clients[0].emit('say', 'ann', 'hello')
    expect(await received).toBe('ann: hello')
  } finally {
    for (const client of clients) client.close()
  }
})

test.runIf(hasBrowser)(
  'two browsers chat through two servers, and miss nothing while one restarts (Chromium)',
  async () => {
    const ports = [freePort(), freePort()]
    const [first] = await Promise.all(ports.map(start))
    const browser = await launchBrowser()
    try {
      const pages = await Promise.all(ports.map(() => browser.newPage({ viewport: { width: 380, height: 600 } })))
      const expectMessages = async (...messages: string[]) => {
        for (const page of pages) await expect.poll(() => page.locator('li').allTextContents()).toEqual(messages)
      }
      for (const [i, page] of pages.entries()) await page.goto(`http://127.0.0.1:${ports[i]}`)
      for (const page of pages) await page.getByText('connected to').waitFor()
      await say(pages[0], 'ann', 'hello')
      await expectMessages('ann: hello')
      await say(pages[1], 'bob', 'hello, ann')
      await expectMessages('ann: hello', 'bob: hello, ann')

      expect(await first.kill('SIGTERM')).toBe(0)
      await pages[0].getByText('connecting again').waitFor()
      await say(pages[1], 'bob', 'are you there?')
      await start(ports[0])
      await expectMessages('ann: hello', 'bob: hello, ann', 'bob: are you there?')
    } finally {
      await browser.close()
    }
  },
)
