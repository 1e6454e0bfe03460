import type { Browser, BrowserContext, Page } from 'playwright-core'
import { expect } from 'vitest'
import type { Whiteboard } from './whiteboard.js'

/** A place in parts of the paper. */
type Place = readonly [x: number, y: number]

/** The paper has these columns, from left to right. A test draws at most one stroke in each. */
const COLUMNS = 'abcdefgh'
const middleOf = (column: string): number => (COLUMNS.indexOf(column) + 0.5) / COLUMNS.length

/** A browser tab with the page of one member. */
export class Sheet {
  readonly page: Page

  private constructor(page: Page) {
    this.page = page
  }

  /** In a browser, the tab gets a profile of its own. The tabs of one context share their connections. */
  static async open(browser: Browser | BrowserContext, { url }: Whiteboard): Promise<Sheet> {
    const page = await browser.newPage()
    await page.setViewportSize({ width: 480, height: 360 })
    await page.goto(url)
    const sheet = new Sheet(page)
    await expect.poll(() => page.title()).not.toBe('Whiteboard')
    return sheet
  }

  /** Draws a line with the mouse. */
  async drag(places: readonly Place[], { isFinished = true } = {}): Promise<void> {
    const { x, y, width, height } = (await this.page.locator('#sheet').boundingBox())!
    const { mouse } = this.page
    for (const [i, [right, down]] of places.entries()) {
      await mouse.move(x + right * width, y + down * height, { steps: 3 })
      if (i === 0) await mouse.down()
    }
    if (isFinished) await mouse.up()
  }

  /** Draws a stroke in each of these columns. */
  async draw(columns: string, options?: { isFinished: boolean }): Promise<void> {
    for (const x of Array.from(columns, middleOf))
      await this.drag(
        [
          [x, 0.4],
          [x, 0.6],
        ],
        options,
      )
  }

  undo(): Promise<void> {
    return this.page.locator('#undo').click()
  }

  async clear(): Promise<void> {
    await this.page.locator('#clear').click()
    await this.page.getByRole('button', { name: 'Clear', exact: true }).click()
  }

  /** Waits until exactly these columns have strokes of the drawing, and these have strokes that are under way. */
  async shows(finished: string, current = ''): Promise<void> {
    await expect.poll(() => this.#inked()).toEqual([finished, current])
  }

  /** Waits for a notice. */
  async says(text: string | RegExp): Promise<void> {
    await expect.poll(() => this.page.locator('#status').textContent()).toMatch(text)
  }

  #inked(): Promise<string[]> {
    return this.page.evaluate(
      columns =>
        Array.from(document.querySelectorAll('canvas'), canvas => {
          const [stage, sheet] = [canvas, document.getElementById('sheet')!].map(each => each.getBoundingClientRect())
          const hasInk = (_column: string, i: number) => {
            const x = sheet.x - stage.x + ((i + 0.5) / columns.length) * sheet.width
            const y = sheet.y - stage.y + sheet.height / 2
            return canvas
              .getContext('2d')!
              .getImageData(x - 2, y, 5, 1)
              .data.some(Boolean)
          }
          return [...columns].filter(hasInk).join('')
        }),
      COLUMNS,
    )
  }
}

export async function allShow(sheets: readonly Sheet[], columns: string): Promise<void> {
  for (const sheet of sheets) await sheet.shows(columns)
}
