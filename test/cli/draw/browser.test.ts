// @module-tag slow

import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { ownGroup } from '../pipe-process.js'
import { killAll, Whiteboard } from './whiteboard.js'

/** A place in parts of the paper. */
type Place = readonly [x: number, y: number]
const UPPER_LEFT: Place = [0.2, 0.2]
const MIDDLE: Place = [0.5, 0.4]
const LOWER_LEFT: Place = [0.2, 0.8]
const UPPER_RIGHT: Place = [0.8, 0.2]

const soon = <T>(value: () => T) => expect.poll(value)

/** A browser window with the page of one member. */
class Sheet {
  readonly page: Page

  constructor(page: Page) {
    this.page = page
  }

  /** Draws a line with the mouse. */
  async draw(places: readonly Place[], { isFinished = true } = {}): Promise<void> {
    const { x, y, width, height } = (await this.page.locator('#sheet').boundingBox())!
    const { mouse } = this.page
    for (const [i, [right, down]] of places.entries()) {
      await mouse.move(x + right * width, y + down * height, { steps: 3 })
      if (i === 0) await mouse.down()
    }
    if (isFinished) await mouse.up()
  }

  /** The pixels of all finished strokes, as a data URL. */
  get finished(): Promise<string> {
    return this.#pixelsOf('#finished')
  }

  /** The same for the strokes that are being drawn. */
  get current(): Promise<string> {
    return this.#pixelsOf('#current')
  }

  #pixelsOf(canvas: string): Promise<string> {
    return this.page.locator(canvas).evaluate(element => (element as unknown as { toDataURL(): string }).toDataURL())
  }
}

describe.runIf(hasBrowser)('in browsers (Chromium)', () => {
  let browser: Browser
  beforeAll(async () => {
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser.close()
    killAll()
  })

  const open = async ({ url }: Whiteboard): Promise<Sheet> => {
    const page = await browser.newPage({ viewport: { width: 480, height: 360 } })
    await page.goto(url)
    return new Sheet(page)
  }

  const shows = (sheet: Sheet, pixels: string) => soon(() => sheet.finished).toBe(pixels)

  test('members draw on one sheet, which survives the death of a member', async () => {
    const group = [...ownGroup(), '--http-port', '0']
    const members = await Promise.all(['ann', 'ben'].map(name => Whiteboard.start(name, group)))
    const [ann, ben] = await Promise.all(members.map(open))
    const [empty, nothing] = [await ann.finished, await ann.current]

    // A stroke is visible to the others before it is finished.
    await ann.draw([UPPER_LEFT, MIDDLE], { isFinished: false })
    await soon(() => ben.current).not.toBe(nothing)
    expect(await ben.finished).toBe(empty)
    await ann.page.mouse.up()
    await soon(() => ben.finished).not.toBe(empty)
    const withOne = await ann.finished
    await ben.page.getByRole('radio', { name: 'Red' }).click()
    await ben.draw([LOWER_LEFT, UPPER_RIGHT])
    await soon(() => ann.finished).not.toBe(withOne)
    const withTwo = await ann.finished
    await shows(ben, withTwo)

    await members[0].end('SIGKILL')
    const late = await open(await Whiteboard.start('cem', group))
    await Promise.all([late, ben].map(sheet => shows(sheet, withTwo)))
    expect(await ben.page.locator('#people').innerText()).toBe('cem')

    await ben.page.keyboard.press('Control+z')
    await Promise.all([late, ben].map(sheet => shows(sheet, withOne)))
    // The only stroke is not his own.
    expect(await ben.page.locator('#undo').isDisabled()).toBe(true)
    await late.page.locator('#clear').click()
    await late.page.getByRole('button', { name: 'Clear', exact: true }).click()
    await Promise.all([late, ben].map(sheet => shows(sheet, empty)))
  })

  test('a page without its member keeps the strokes, and sends them when the member is back', async () => {
    const group = ownGroup()
    const first = await Whiteboard.start('ann', [...group, '--http-port', '0'])
    const ann = await open(first)
    const empty = await ann.finished
    await ann.draw([LOWER_LEFT, UPPER_RIGHT])
    await soon(() => ann.finished).not.toBe(empty)
    const withFirst = await ann.finished
    await first.end('SIGKILL')
    const status = ann.page.locator('#status')
    await soon(() => status.textContent()).toMatch('Not connected')
    await ann.draw([UPPER_LEFT, MIDDLE])
    await soon(() => status.textContent()).toMatch('Your last stroke is kept here')
    const { port } = new URL(first.url)
    const second = await Whiteboard.start('ann', [...group, '--http-port', port])
    // The first stroke has died with the only member. The kept one is the only stroke now.
    await soon(async () => [empty, withFirst].includes(await ann.finished)).toBe(false)
    expect(await status.textContent()).toBe('')
    expect(await second.end('SIGINT')).toBe(0)
  })
})
