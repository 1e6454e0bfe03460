// @module-tag slow

// The status page in Chromium, for simulated groups.
import { generateKeyPairSync } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Browser } from 'playwright-core'
import type { MemberReport } from 'tutti'
import { type Listener, observe, observePage, type Surveyed } from 'tutti/observe'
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
  async function open(sim: Simulation, listener: Listener) {
    const server = createServer(listener).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const page = await browser.newPage({ viewport: PHONE })
    const errors: unknown[] = []
    page.on('pageerror', error => errors.push(error))
    // The browser logs each answer of a member that is not in its group.
    page.on('console', message => message.text().includes('status of 503') || errors.push(message.text()))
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
    const { page, shown } = await open(sim, observePage(anna))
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
    const { page, shown } = await open(sim, observePage(anna))
    sim.crash(hostile)
    await sim.runUntil(() => anna.view.members.length === 2)
    await sim.until(bruno.leave())
    await shown('#past li:not(.outage) > :last-child').toEqual([
      'bruno left gracefully',
      `${hostile} was excluded`,
      `${hostile} joined`,
      'bruno joined',
      'anna created the group',
    ])
    expect(await page.locator('#past .excluded b').allTextContents()).toEqual(['view 4'])
  })

  test('a lost quorum is one alert, whose command names the group', async () => {
    const sim = new Simulation()
    const names = ['anna', '`bruno`', 'cello']
    const [anna] = await Promise.all(names.map(name => sim.join("Ann's <b>", { name, servers: 3, waiting() {} })))
    const { page, shown } = await open(sim, observe(anna))
    for (const name of names.slice(1)) sim.crash(name, { isSilent: true })
    await shown('#notice .wait > *').toEqual([
      'No member that answers has a quorum. No answer from `bruno`, cello.',
      expect.stringMatching(/run: tutti reform 'Ann'\\''s <b>'$/),
    ])
    expect(await page.title()).toBe("Ann's <b> has no quorum")
    await shown('.outage > span').toContain('anna had no quorum')
  })

  test.for([observe, observePage])('the page says that its member has left (%#)', async listenerOf => {
    const sim = new Simulation()
    const [anna] = await Promise.all(['anna', 'bruno'].map(name => sim.join('orders', { name })))
    const { page, shown } = await open(sim, listenerOf(anna))
    await shown('tbody b').toHaveLength(2)
    await sim.until(anna.leave())
    for (const step of [() => {}, () => page.reload()]) {
      await step()
      await shown('#notice p').toEqual(['This member has left the group.'])
      expect([await page.title(), await page.locator('table').count()]).toEqual(['Has left: orders', 0])
    }
  })

  test('the page says why its member could not join', async () => {
    const { page, shown } = await open(new Simulation(), observe(Promise.reject(new Error('pass another `<name>`'))))
    await shown('.wait > *').toEqual(['This member could not join the group.', 'Pass another <name>.'])
    expect(await page.locator('.wait code').allTextContents()).toEqual(['<name>'])
  })

  /** Surveys several members without a network. */
  function surveyOf(reportsOf: () => MemberReport[]): Surveyed {
    const survey = (): undefined => {
      for (const report of reportsOf()) emitter.emit('report', report)
    }
    const emitter = Object.assign(new EventEmitter(), { name: 'orders', survey })
    return emitter
  }

  test('the group is not healthy while nobody answers, or a member is outside of the view', async () => {
    const sim = new Simulation()
    const members = await Promise.all(
      ['anna', 'bruno', 'cello'].map(name => sim.join('orders', { name, waiting() {} })),
    )
    let answering: typeof members = []
    const { page, shown } = await open(
      sim,
      observePage(surveyOf(() => answering.map(each => each.internals.ownReport))),
    )
    await shown('.wait p').toEqual(['No member answers.'])
    expect(await page.title()).toBe('No answer from orders')
    answering = members
    sim.partition(['anna', 'bruno'], ['cello'])
    await shown('.wait p').toEqual(["cello is not in the group's view."])
    expect(await page.title()).toBe('orders is degraded')
    answering = []
    await shown('.outage > :last-child').toContain('no member answered')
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
    const { page, shown } = await open(sim, observePage(east))
    await shown('#notice > *').toEqual(['All members are up. The group tolerates 1 fault.'])
    sim.crash('west')
    await shown('#notice .wait > *').toEqual([
      'west is down.',
      'One more fault would stop the group: restart no other member.',
    ])
    await shown('.awaited b').toEqual(['west'])
    expect([await page.title(), await page.locator('#past li:not(.outage)').count()]).toEqual(['ledger is degraded', 0])
    sim.crash('south')
    await shown('#notice .wait:last-child > *').toEqual([
      'south is down, west is down.',
      'That is more than the 1 fault that the group tolerates.',
    ])
  })
})
