// @module-tag slow

// The status page in Chromium, while real processes start, stall and die.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser, Page } from 'playwright-core'
import { join } from 'tutti'
import { observe } from 'tutti/observe'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { Servers } from '../../cli/servers.js'
import { freePort, freeRange } from '../../ports.js'
import { killExamples } from '../../system/examples/example.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'

const PHONE = { width: 360, height: 640 }
const HEALTHY = ['No member holds up the group.']

allowWarnings(...FAULT_WARNINGS)
afterEach(killExamples)

const shown = (page: Page, selector: string) => expect.poll(() => page.locator(selector).allTextContents())

/** Starts a `tutti serve` with a page. After a restart, the page has the same URL. */
function serversWithPages() {
  const servers = new Servers()
  const ports = new Map<string, number>()
  return async (name: string) => {
    const port = ports.getOrInsertComputed(name, () => freePort())
    const child = servers.run('serve', '--name', name, '--http', `${port}`)
    const [url] = await child.shows(/http:\S+\//)
    return { child, url }
  }
}

describe.runIf(hasBrowser)('in a browser (Chromium)', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await launchBrowser()
  })
  afterAll(() => browser.close())

  async function open(url: string, prepare?: (page: Page) => Promise<unknown>): Promise<Page> {
    const page = await browser.newPage({ viewport: PHONE })
    const errors: unknown[] = []
    page.on('pageerror', error => errors.push(error))
    onTestFinished(async () => {
      const width = await page.evaluate('document.documentElement.scrollWidth')
      await page.close()
      expect([errors, width]).toEqual([[], PHONE.width])
    })
    await prepare?.(page)
    await page.goto(url)
    return page
  }

  /** Serves the page of a member of this process. */
  async function observed(options: { expect?: number; signal?: AbortSignal }): Promise<string> {
    const joining = join('orders', { name: 'anna', interface: '127.0.0.1', port: freeRange(), ...options })
    const server = createServer(observe(joining)).listen(0, '127.0.0.1')
    onTestFinished(async () => {
      server.close().closeAllConnections()
      await joining.then(
        group => group.leave(),
        () => {},
      )
    })
    await once(server, 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  }

  test('a page whose server has not joined says what it waits for, and then goes live', async () => {
    const serve = serversWithPages()
    const page = await open((await serve('a')).url)
    await shown(page, '.wait > *').toEqual([
      'This member has not joined the group yet.',
      expect.stringMatching(/^[^`]*needs all 3 servers[^`]*$/),
    ])
    expect(await page.title()).toBe('Waiting to join: orders')
    await Promise.all(['b', 'c'].map(serve))
    await shown(page, '#notice > *').toEqual(HEALTHY)
    expect(await page.title()).toBe('orders')
  })

  test('so does the page of `observe`, and the process still warns', async () => {
    const stop = new AbortController()
    const page = await open(await observed({ expect: 2, signal: stop.signal }))
    try {
      await shown(page, '.wait small').toEqual([expect.stringContaining('The group has fewer than 2 members.')])
      expect(await page.locator('.wait code').allTextContents()).toContain('expect')
      expect(await warningsOf('TUTTI_WAITING')).toHaveLength(1)
    } finally {
      stop.abort()
    }
    await expect.poll(() => page.title()).toBe('Could not join: orders')
  })

  test('a page whose server is stopped shows no health, and the histories have the outage', async () => {
    const serve = serversWithPages()
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(serve))
    const page = await open(a.url)
    await shown(page, '#notice > *').toEqual(HEALTHY)
    await c.child.shows(/^view \d+/m)

    process.kill(a.child.pid, 'SIGSTOP')
    await b.child.kill()
    await expect.poll(() => page.title(), { timeout: 15_000 }).toBe('No connection: orders')
    expect(await page.locator('#notice p').allTextContents()).toEqual(['This page has no connection to its server.'])
    expect(await page.locator('header, #notice, #views').allInnerTexts()).not.toContainEqual(
      expect.stringMatching(/3 members|holds up|leader/),
    )

    const other = await open(c.url)
    await shown(other, '#notice > *').toEqual([
      expect.stringMatching(/^No member that answers has a quorum\. No answer from a, b\.[^`]*tutti reform orders$/),
    ])
    expect(await other.title()).toBe('orders has no quorum')
    await shown(other, '.outage').toContainEqual(expect.stringMatching(/ongoing.*c had no quorum/))
    await other.goto('about:blank')

    await page.evaluate(() => {
      const titles: string[] = []
      Object.assign(globalThis, { titles })
      new MutationObserver(() => titles.push(document.title)).observe(document.head, { childList: true, subtree: true })
    })
    process.kill(a.child.pid, 'SIGCONT')
    await shown(page, '#notice p').toEqual(['1 of 3 seats is absent: b.'])
    expect(await page.evaluate('titles')).not.toContain('orders')
    await shown(page, '.outage > :last-child').toContain("this page's server was stalled or suspended")
    await other.goto(c.url)
    await shown(other, '.outage').toContainEqual(expect.stringMatching(/for \d+ s.*c had no quorum/))
  })

  test('a page outlives a restart of its server, and its history has the gap', async () => {
    const serve = serversWithPages()
    const [a] = await Promise.all(['a', 'b', 'c'].map(serve))
    const page = await open(a.url)
    await shown(page, '#notice > *').toEqual(HEALTHY)
    await a.child.kill()
    await expect.poll(() => page.title()).toBe('No connection: orders')
    await serve('a')
    await shown(page, '#notice > *').toEqual(HEALTHY)
    await shown(page, '.outage > :last-child').toContain('this page had no news from its server')
  })

  test('a tab that has slept drops what it knew as soon as it wakes, and connects again', async () => {
    const page = await open(await observed({}), page => page.clock.install())
    await shown(page, '#notice > *').toEqual(HEALTHY)
    // No timer fires from here on, as in a tab that has just woken.
    await page.clock.pauseAt(Date.now() + 2_000)
    await page.route('**/events', () => {})
    await page.clock.setSystemTime(Date.now() + 3_600_000)
    await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')))
    await expect.poll(() => page.title()).toBe('No connection: orders')
    await page.unrouteAll()
    await page.clock.resume()
    await shown(page, '#notice > *').toEqual(HEALTHY)
  })

  test("a proxy's error is a lost connection, and a password in the URL does no harm", async () => {
    const url = (await observed({})).replace('//', '//user:password@')
    const page = await open(url, page => page.route('**/events', route => route.fulfill({ status: 503, json: {} })))
    await expect.poll(() => page.title()).toBe('No connection: tutti')
    await page.unrouteAll()
    await shown(page, '#notice > *').toEqual(HEALTHY)
  })
})
