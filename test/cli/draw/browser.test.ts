// @module-tag slow

import { once } from 'node:events'
import type { Browser } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { PEOPLE_MAX } from '../../../src/cli/draw/board.js'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { freePort } from '../../ports.js'
import { casesInCi } from '../../tier.js'
import { ownGroup } from '../pipe-process.js'
import { allShow, Sheet } from './sheet.js'
import { killAll, pageId, Whiteboard } from './whiteboard.js'

const NOTHING = /^$/

describe.runIf(hasBrowser)('in browsers (Chromium)', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await launchBrowser()
  })
  afterEach(async () => {
    for (const context of browser.contexts()) await context.close()
    killAll()
  })
  afterAll(() => browser.close())

  /** A member and its tab. `start` starts the member again, on the same port. */
  async function desk(name: string, group = ownGroup()) {
    const port = String(freePort())
    const start = (args = group) => Whiteboard.start(name, [...args, '--http-port', port])
    const member = await start()
    return { member, start, sheet: await Sheet.open(browser, member) }
  }

  async function twoDesks() {
    const group = ownGroup()
    return [await desk('ann', group), await desk('ben', group)]
  }

  /** Connects pages without a browser. */
  async function crowd(member: Whiteboard, names: readonly string[]) {
    const sockets = names.map((name, i) => member.connect(i + 1, name).on('error', () => {}))
    await Promise.all(sockets.map(socket => once(socket, 'message')))
    return sockets
  }

  test('members draw on one sheet, which survives the death of a member', async () => {
    const group = ownGroup()
    const { sheet: ann, member } = await desk('ann', group)
    const { sheet: ben } = await desk('ben', group)

    // A stroke is visible to the others before it is finished.
    await ann.draw('a', { isFinished: false })
    await ben.shows('', 'a')
    await ann.page.mouse.up()
    await ben.page.getByRole('radio', { name: 'Red' }).click()
    await ben.draw('b')
    await allShow([ann, ben], 'ab')

    await member.end('SIGKILL')
    const { sheet: cem } = await desk('cem', group)
    await allShow([ben, cem], 'ab')
    await expect.poll(() => ben.page.locator('#people').innerText()).toBe('cem')

    await ben.page.keyboard.press('Control+z')
    await allShow([ben, cem], 'a')
    // The only stroke is not his own.
    expect(await ben.page.locator('#undo').isDisabled()).toBe(true)
    await cem.clear()
    await allShow([ben, cem], '')
  })

  describe('a tab whose member has ended', () => {
    test('keeps its strokes for the next one, without those that it has undone', async () => {
      const { sheet, member, start } = await desk('ann')
      await sheet.draw('ab')
      await sheet.shows('ab')
      await member.end('SIGKILL')
      await sheet.says(
        `Not connected. Start tutti draw again. If it takes another port, add --http-port ${member.port}.`,
      )
      await sheet.undo()
      await sheet.draw('cde')
      await sheet.undo()
      await sheet.draw('f')
      await sheet.shows('a', 'cdf')
      await sheet.says('Your changes are kept')
      const next = await start()
      // The first stroke has died with the only member.
      await sheet.shows('cdf')
      await sheet.says(NOTHING)
      await sheet.undo()
      await sheet.shows('cd')
      expect(await next.end('SIGINT')).toBe(0)
    })

    test('clears only what it has shown, and brings its new name', { tags: 'soak' }, async () => {
      const [ann, ben] = await twoDesks()
      await ann.sheet.draw('a')
      await ben.sheet.draw('b')
      await ann.sheet.shows('ab')
      await ann.member.end('SIGKILL')
      await ann.sheet.says('Not connected')
      await ben.sheet.draw('c')
      await ben.sheet.shows('abc')
      await ann.sheet.draw('d')
      await ann.sheet.clear()
      await ann.sheet.draw('e')
      await ann.sheet.page.locator('#name').fill('Änne')
      await ann.sheet.page.keyboard.press('Enter')
      await ann.sheet.shows('', 'e')
      await ann.start()
      await allShow([ann.sheet, ben.sheet], 'ce')
      await expect.poll(() => ben.sheet.page.locator('#people').innerText()).toBe('Änne')
    })

    test('keeps its changes from another group on its port, also after a reload', { tags: 'soak' }, async () => {
      const { sheet, member, start } = await desk('ann')
      await member.end('SIGKILL')
      await sheet.draw('a')
      const other = await start(ownGroup())
      await sheet.says('now serves another group')
      await sheet.page.reload()
      await sheet.says('now serves another group')
      await (await Sheet.open(browser, other)).shows('')
      await other.end('SIGINT')
      await start()
      await sheet.shows('a')
    })

    test('shows another group on its port if it has no changes', async () => {
      const { sheet, member, start } = await desk('ann')
      await sheet.draw('a')
      await sheet.shows('a')
      await member.end('SIGINT')
      const group = ownGroup()
      await start(group)
      await expect.poll(() => sheet.page.title()).toBe(group[0])
      await sheet.draw('b')
      await sheet.shows('b')
    })
  })

  test('a tab says that its member is suspended, and its changes arrive afterwards', async () => {
    const [ann, ben] = await twoDesks()
    await ann.sheet.draw('a')
    await ben.sheet.draw('b')
    await ann.sheet.shows('ab')
    ann.member.signal('SIGSTOP')
    // The tab has not noticed yet.
    await ann.sheet.draw('c')
    await ann.sheet.says('tutti draw does not answer')
    expect(await ann.sheet.page.title()).toMatch(/^Not connected/)
    await ben.sheet.draw('d')
    await ben.sheet.shows('abd')
    await ann.sheet.clear()
    await ann.sheet.draw('ef')
    await ann.sheet.undo()
    // The tab gives up its connection, and opens one that nobody accepts yet.
    await ann.sheet.page.waitForEvent('websocket')
    await ann.sheet.says('tutti draw does not answer')
    ann.member.signal('SIGCONT')
    await allShow([ann.sheet, ben.sheet], 'de')
    await ann.sheet.says(NOTHING)
    expect(await ann.sheet.page.title()).not.toMatch('Not connected')
  })

  test('a tab receives a drawing that takes many messages', async () => {
    const { sheet, member } = await desk('ann')
    const [socket] = await crowd(member, ['ben'])
    const points = Array.from({ length: 2_000 }, (_, i) => [750, 3_000 + i]).flat()
    const changes = Array(10).fill({ colour: 1, width: 72, points })
    socket.send(JSON.stringify({ update: { by: pageId(1), first: 1, changes } }))
    await sheet.shows('a')
    await sheet.page.reload()
    await sheet.shows('a')
  })

  test('eight tabs of one browser all draw', { tags: 'soak' }, async () => {
    const member = await Whiteboard.start('ann', [...ownGroup(), '--http-port', '0'])
    const context = await browser.newContext()
    const sheets: Sheet[] = []
    while (sheets.length < 8) sheets.push(await Sheet.open(context, member))
    for (const [i, sheet] of sheets.entries()) await sheet.draw('abcdefgh'[i])
    await allShow(sheets, 'abcdefgh')
  })

  test('a tab too many says so, and connects when another one is closed', async () => {
    const member = await Whiteboard.start('ann', [...ownGroup(), '--http-port', '0'])
    const [first] = await crowd(member, Array(PEOPLE_MAX).fill('guest'))
    const sheet = await Sheet.open(browser, member)
    await sheet.says('too many open pages')
    await sheet.draw('a')
    first.close()
    await sheet.shows('a')
  })

  test.each(
    casesInCi(
      [
        [320, 568],
        [390, 844],
        [844, 390],
        [1024, 768],
      ],
      [0, 3],
    ),
  )('with 30 others, everything stays on a screen of %d by %d', async (width, height) => {
    const [name, ...options] = ownGroup()
    const { sheet, member } = await desk('W'.repeat(40), [name + '-long'.repeat(6), ...options])
    const { page } = sheet
    await page.setViewportSize({ width, height })
    const boxesOf = (selector: string) =>
      page.locator(selector).evaluateAll(all => all.map(each => each.getBoundingClientRect().toJSON()))
    const outside = async (selector: string) =>
      (await boxesOf(selector)).filter(box => box.left < 0 || box.top < 0 || box.right > width || box.bottom > height)
    const alone = await boxesOf('#stage')
    const names = ['<i>x</i>', 'W'.repeat(40), ...Array.from({ length: 28 }, (_, i) => `Student ${i}`)]
    const sockets = await crowd(member, names)

    await page.getByRole('button', { name: '30 others' }).click()
    expect((await page.getByRole('listitem').allInnerTexts()).toSorted()).toEqual(names.toSorted())
    expect(await outside('h1, #count, #everyone, #name, #sheet, #tools :is(input, button)')).toEqual([])
    expect(await boxesOf('#stage')).toEqual(alone)
    // A tap beside the list closes it, and draws nothing.
    await sheet.drag([[0.01, 0.99]])
    expect(await page.locator('#everyone').isVisible()).toBe(false)

    for (const socket of sockets.slice(1)) socket.close()
    await expect.poll(() => page.getByRole('listitem').allInnerTexts()).toEqual(['<i>x</i>'])
    expect(await page.locator('#undo').isDisabled()).toBe(true)
  })
})
