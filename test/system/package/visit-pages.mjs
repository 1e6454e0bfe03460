// `node visit-pages.mjs CHROMIUM URL SELECTOR...` opens each URL, and waits for the selector that follows it. It prints
// the title of each page, and all its errors. It is a program, so that it can run in the servers' network namespace.
import { chromium } from 'playwright-core'

const [executablePath, ...visits] = process.argv.slice(2)
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
for (let i = 0; i < visits.length; i += 2) {
  const page = await browser.newPage({ reducedMotion: 'reduce' })
  page.setDefaultTimeout(60_000)
  page.on('console', message => console.log(message.text()))
  page.on('pageerror', error => console.log(error.message))
  await page.goto(visits[i])
  await page.waitForSelector(visits[i + 1], { state: 'attached' })
  console.log(await page.title())
}
await browser.close()
