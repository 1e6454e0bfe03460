// @module-tag slow

// The status page in Chromium, for simulated groups.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser } from 'playwright-core'
import type { Group } from 'tutti'
import { observePage } from 'tutti/observe'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { Simulation } from '../../setup/any-hosts.js'

const PHONE = { width: 360, height: 640 }

describe.runIf(hasBrowser)('in a browser (Chromium)', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await launchBrowser()
  })
  afterAll(() => browser.close())

  /** `shown` polls the texts of some elements, while simulated time passes. */
  async function open(sim: Simulation, group: Group) {
    const server = createServer(observePage(group)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const page = await browser.newPage({ viewport: PHONE })
    const errors: unknown[] = []
    page.on('pageerror', error => errors.push(error)).on('console', message => errors.push(message.text()))
    onTestFinished(async () => {
      const width = await page.evaluate('document.documentElement.scrollWidth')
      await page.close()
      server.close().closeAllConnections()
      expect([errors, width]).toEqual([[], PHONE.width])
    })
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    const shown = (selector: string) =>
      expect.poll(async () => {
        await sim.run(300)
        return page.locator(selector).allTextContents()
      })
    return { page, shown }
  }

  test('the page names an absent seat, as text', async () => {
    const sim = new Simulation()
    const names = ['anna', 'bruno', '<img src=x>']
    const [anna] = await Promise.all(names.map(name => sim.join('orders', { name, servers: 3, log: { dir: 'log' } })))
    const { page, shown } = await open(sim, anna)
    sim.crash(names[2])
    await shown('.wait p').toContain('1 of 3 seats is absent: <img src=x>.')
    expect(await page.title()).toBe('orders is degraded')
  })

  test('the history names the cause of each view, and a name stays text', async () => {
    const sim = new Simulation()
    const hostile = `<img src=x onerror=alert(1)>${'w'.repeat(60)}`
    const anna = await sim.join('orders', { name: 'anna' })
    const bruno = await sim.join('orders', { name: 'bruno' })
    await sim.join('orders', { name: hostile })
    const { page, shown } = await open(sim, anna)
    sim.crash(hostile)
    await sim.runUntil(() => anna.view.members.length === 2)
    await sim.until(bruno.leave())
    await shown('#past li > :last-child').toEqual([
      'bruno left gracefully',
      `${hostile} was excluded`,
      `${hostile} joined`,
      'bruno joined',
      'anna created the group',
    ])
    expect(await page.locator('#past .excluded b').allTextContents()).toEqual(['view 4'])
  })

  test('a Byzantine group shows its faults, and how many more it tolerates', async () => {
    const sim = new Simulation()
    const pairs = ['east', 'north', 'south', 'west'].map(name => ({
      name,
      ...generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    }))
    const members = Object.fromEntries(pairs.map(({ name, publicKey }) => [name, publicKey]))
    const [east] = await Promise.all(
      pairs.map(({ name, privateKey: key }) => sim.join('ledger', { name, byzantine: { key, members } })),
    )
    const { page, shown } = await open(sim, east)
    await shown('#notice > *').toEqual(['All members are up. The group tolerates 1 fault.'])
    sim.crash('west')
    await shown('#notice .wait > *').toEqual([
      'west is down.',
      'One more fault would stop the group: restart no other member.',
    ])
    await shown('.awaited b').toEqual(['west'])
    expect([await page.title(), await page.locator('#past').isVisible()]).toEqual(['ledger is degraded', false])
    sim.crash('south')
    await shown('#notice .wait:last-child > *').toEqual([
      'south is down, west is down.',
      'That is more than the 1 fault that the group tolerates.',
    ])
  })
})
