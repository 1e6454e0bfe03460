// @module-tag slow

import type { Browser, Page } from 'playwright-core'
import { afterEach, describe, expect, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { freePort } from '../../ports.js'
import { examples, killExamples } from './example.js'

let browser: Browser | undefined
afterEach(async () => {
  killExamples()
  await browser?.close()
  browser = undefined
})

/** Runs the example in several processes, in a group of their own. */
async function start(...names: string[]) {
  const run = examples({ join: { expect: names.length } })
  const members = names.map(name => {
    const port = freePort()
    return { example: run('monitoring/member.mjs', name, String(port)), url: `http://127.0.0.1:${port}/` }
  })
  await Promise.all(members.map(({ example }) => example.shows('is in the group')))
  return members
}

test('the example reports its health and its metrics, and leaves on a signal', async () => {
  const [{ example, url }, other] = await start('anna', 'bruno')
  expect((await fetch(`${url}healthz`)).status).toBe(200)
  expect(await (await fetch(`${url}metrics`)).text()).toMatch(/^tutti_members\{group="orders"\} 2$/m)
  await example.kill('SIGTERM')
  await expect
    .poll(async () => (await fetch(`${other.url}metrics`)).text())
    .toMatch(/^tutti_members\{group="orders"\} 1$/m)
})

describe.runIf(hasBrowser)('in a browser (Chromium)', () => {
  const names = (page: Page) => page.locator('tbody b').allTextContents()

  test('a killed member leaves the page', async () => {
    const members = await start('anna', 'bruno', 'cello')
    browser = await launchBrowser()
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', error => errors.push(error))
    await page.goto(members[0].url)
    await expect.poll(async () => (await names(page)).toSorted()).toEqual(['anna', 'bruno', 'cello'])
    await members[2].example.kill()
    await expect.poll(async () => (await names(page)).toSorted()).toEqual(['anna', 'bruno'])
    expect(errors).toEqual([])
  })

  test('the page fits a phone, in both colour schemes', async () => {
    const [{ url }] = await start('a-member-with-a-name-that-is-longer-than-the-line-of-a-phone', 'bruno')
    browser = await launchBrowser()
    const grounds: string[] = []
    for (const colorScheme of ['light', 'dark'] as const) {
      const page = await browser.newPage({ colorScheme, viewport: { width: 360, height: 640 } })
      await page.goto(url)
      await expect.poll(() => names(page)).toHaveLength(2)
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360)
      grounds.push(await page.evaluate('getComputedStyle(document.body).backgroundColor'))
    }
    expect(new Set(grounds).size).toBe(2)
  })
})
