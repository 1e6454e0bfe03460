// @module-tag slow

import type { Browser, BrowserContextOptions, Locator, Page, Route } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { DemoSite } from '../../../src/cli/demo/web/site.js'
import { CHAPTERS } from '../../../src/sim/diagram/chapters/index.js'
import { hasBrowser, launchBrowser } from '../../browser.js'
import { append, countersOf, type Facts, noFacts, observe, observePlayground } from '../../sim/diagram/facts.js'
import { casesInCi, SOAK } from '../../tier.js'

const PHONE = { viewport: { width: 390, height: 844 } }
const PROJECTOR = { viewport: { width: 1_024, height: 768 } }
const MIB = 2 ** 20

/** Reads the facts from the shapes on the page. */
async function drawnIn(panel: Locator): Promise<Facts> {
  const shapes = await panel.locator('[data-lane]').evaluateAll(nodes =>
    nodes.map(node => ({
      names: [...node.classList],
      lane: node.getAttribute('data-lane')!,
      label: node.querySelector('text')?.textContent ?? node.getAttribute('data-id'),
    })),
  )
  const facts = noFacts()
  for (const { names, lane, label } of shapes) {
    if (names.includes('loss')) facts.losses++
    if (names.includes('nack')) facts.nacks++
    if (names.includes('suppression')) facts.suppressed++
    if (names.includes('repair')) facts.repairs++
    if (names.includes('delivery')) append(facts.deliveries, lane, label)
    if (names.includes('view')) append(facts.views, lane, label)
  }
  return facts
}

/** Returns what an audience would miss in the panels, after the page has drawn the last change. */
function flawsOf(page: Page): Promise<string[]> {
  return page.evaluate(async () => {
    await new Promise(resolve => requestAnimationFrame(resolve))
    const isInside = (node: Element, frame: Element): boolean => {
      const [inner, outer] = [node.getBoundingClientRect(), frame.getBoundingClientRect()]
      const margins = [
        inner.top - outer.top,
        outer.bottom - inner.bottom,
        inner.left - outer.left,
        outer.right - inner.right,
      ]
      return inner.height > 0 && Math.min(...margins) > -1
    }
    return [...document.querySelectorAll('.panel')].flatMap(panel => {
      const all = (selector: string): Element[] => [...panel.querySelectorAll(selector)]
      const [[title], [facts], [diagram]] = ['h2', 'dl', '.diagram'].map(all)
      const cut = [
        ...all('h2, .counters li').filter(node => !isInside(node, panel)),
        ...all('dt, dd').filter(node => !isInside(node, facts) || !isInside(node, panel)),
        ...all('.name').filter(node => !isInside(node, diagram)),
      ]
      return [
        ...cut.map(node => `“${node.textContent}” is cut off`),
        ...(all('dd').length > 0 ? [] : ['no facts']),
        ...(all('.time').some(node => isInside(node, diagram)) ? [] : ['no time axis']),
        ...(isInside(panel, document.documentElement) ? [] : ['outside of the page']),
      ].map(flaw => `${title.textContent}: ${flaw}`)
    })
  })
}

async function clockMs(page: Page): Promise<number> {
  const clock = (await page.textContent('#clock'))!
  return Number.parseFloat(clock) * (clock.endsWith('ms') ? 1 : 1_000)
}

describe.runIf(hasBrowser)('in a browser (Chromium)', () => {
  let problems: string[] = []
  const site = new DemoSite(error => problems.push(error.message))
  let browser: Browser
  let url: string
  beforeAll(async () => {
    url = `http://127.0.0.1:${await site.listen('127.0.0.1', 0)}/`
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser.close()
    site.close()
  })

  /** The test fails if the page writes to the console, or loads anything from elsewhere. */
  async function open(fragment: string, options: BrowserContextOptions = {}): Promise<Page> {
    const page = await browser.newPage(options)
    problems = []
    page.on('console', message => problems.push(message.text()))
    page.on('pageerror', error => problems.push(error.message))
    page.on('request', request => request.url().startsWith(url) || problems.push(request.url()))
    onTestFinished(async () => {
      await page.close()
      expect(problems).toEqual([])
    })
    await page.goto(`${url}#${fragment}`)
    await page.waitForSelector('#panels[aria-busy=false]', { state: 'attached' })
    return page
  }

  test.each(casesInCi(CHAPTERS, [2, 4]))(
    'plays the chapter $name, and draws what the trace has',
    async ({ name, scripts }) => {
      const page = await open(`chapter=${name}&seed=42`)
      await page.selectOption('#speed', '16')
      await page.waitForSelector('#play[aria-label=Play]')
      await page.check('#status')
      for (const [i, script] of Object.values(scripts).entries()) {
        const { scene, facts } = await observe(() => script(42))
        const panel = page.locator('.panel').nth(i)
        expect(await drawnIn(panel)).toEqual(facts)
        expect(await panel.locator('.counters b').allTextContents()).toEqual(countersOf(scene.take()))
      }
    },
  )

  test('says that it is loading until the chapter arrives, and shows nothing of the previous run', {
    tags: 'soak',
  }, async () => {
    const page = await open('chapter=playground')
    expect(await page.isVisible('#loading')).toBe(false)
    const requested = new Promise<Route>(resolve => page.route('**/chapter', resolve))
    await page.keyboard.press('3')
    const route = await requested
    expect(await page.isVisible('#loading')).toBe(true)
    expect(await page.locator('.panel, #legend li, #faults:visible').count()).toBe(0)
    await route.continue()
    await page.waitForSelector('.panel')
    expect(await page.isVisible('#loading')).toBe(false)
  })

  test('opens with the chapter that the server prepares, and shows its losses in the first three seconds', async () => {
    const page = await open('', { reducedMotion: 'reduce' })
    expect(await page.textContent('#title')).toBe(CHAPTERS[0].title)
    // The page's clock advances in 30 frames of 100 ms, and then stands still.
    await page.evaluate(`new Promise(resolve => {
      const next = requestAnimationFrame
      let frame = 0
      globalThis.requestAnimationFrame = draw => next(() => {
        draw(1e6 + 100 * Math.min(frame, 30))
        if (frame === 0) document.getElementById('replay').click()
        if (frame++ === 30) resolve()
      })
    })`)
    const [suppressing, flooding] = await page.locator('.panel').all()
    expect(await suppressing.locator('.loss').count()).toBe(15)
    expect(await suppressing.locator('.counters li').first().textContent()).toBe('Losses noticed 15')
    expect(await flooding.locator('.counters li').nth(1).textContent()).toBe('NACKs sent 15')
  })

  test('works by keyboard, and draws nothing before its time', async () => {
    const page = await open('seed=3', { reducedMotion: 'reduce' })
    await page.keyboard.press('3')
    await page.waitForSelector('.view', { state: 'attached' })
    expect(page.url()).toBe(`${url}#chapter=flush&seed=3`)
    const hears = async (key: string, event: RegExp) => {
      await page.keyboard.press(key)
      await expect.poll(() => page.textContent('#event')).toMatch(event)
    }
    await hears('Home', /^$/)
    await hears('ArrowRight', /^oboe sends message 1 to 4 members; oboe delivers message 1$/)
    await hears('ArrowRight', /^\w+ (delivers|receives) message 1/)
    await hears('ArrowLeft', /^oboe sends message 1/)
    expect(await drawnIn(page.locator('.panel'))).toEqual({ ...noFacts(), deliveries: { oboe: ['1'] } })
    await page.keyboard.press('+')
    expect(await page.inputValue('#speed')).toBe('2')
    await page.keyboard.press(' ')
    await expect.poll(() => clockMs(page)).toBeGreaterThan(5)
  })

  test('shows what the selected member knows at the moment', async () => {
    const page = await open('chapter=orders', { reducedMotion: 'reduce' })
    const causal = page.locator('.panel').nth(1)
    const knows = (value: string) => expect.poll(() => causal.locator('dd').allTextContents()).toContain(value)
    await knows('[0 2 1 1]')
    await page.locator('#position').fill('330')
    await knows('message A, until [0 1 0 0]')
    await causal.locator('.name', { hasText: 'cello' }).click()
    await knows('[0 1 1 0]')
    expect(await page.locator('.name.selected').allTextContents()).toEqual(['cello', 'cello', 'cello'])
    await page.getByRole('combobox', { name: 'knows' }).first().selectOption('flute')
    await knows('[0 0 0 0]')
  })

  test('draws only the packets of the story, and has their arrows in the legend', async () => {
    const page = await open('chapter=equivocation', { reducedMotion: 'reduce' })
    expect(await page.locator('#legend li').allTextContents()).toEqual(
      expect.arrayContaining(['proposal or vote for A', 'proposal or vote for B']),
    )
    expect(await page.locator('.panel .packet.aside').count()).toBe(0)
    await page.getByLabel('all packets').check()
    expect(await page.locator('.panel .packet.aside').count()).toBeGreaterThan(0)
  })

  test('two-phase commit’s long wait takes a good part of its diagram', { tags: 'soak' }, async () => {
    const page = await open('chapter=commit', { reducedMotion: 'reduce' })
    const widthsOf = (selector: string) =>
      page
        .locator(`.panel:first-child ${selector}`)
        .evaluateAll(nodes => nodes.map(node => node.getBoundingClientRect().width))
    expect(Math.max(...(await widthsOf('.fold')))).toBeGreaterThan((await widthsOf('.diagram'))[0] / 8)
  })

  test('a phone shows all of a chapter in rows, and does not scroll sideways', async () => {
    const page = await open('chapter=restart', { ...PHONE, reducedMotion: 'reduce' })
    expect(await page.locator('.panel .diagram').count()).toBeGreaterThan(1)
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(PHONE.viewport.width)
    const last = await page.locator('.panel .diagram').last().locator('.replay').last().boundingBox()
    expect(last!.x + last!.width).toBeLessThan(PHONE.viewport.width)
  })

  test.each(casesInCi(CHAPTERS, [1, 3]))(
    'a projector shows all facts and each time axis of the chapter $name',
    async ({ name }) => {
      // The server already has the run of this seed, from the first test.
      const page = await open(`chapter=${name}&seed=42`, { ...PROJECTOR, reducedMotion: 'reduce' })
      const boxes = () =>
        page.locator('.panel .diagram').evaluateAll(nodes => nodes.map(node => node.getBoundingClientRect().toJSON()))
      const atEnd = await boxes()
      expect(atEnd).not.toEqual([])
      for (const position of ['0', '500', '900', '1000']) {
        await page.locator('#position').fill(position)
        expect(await flawsOf(page)).toEqual([])
        expect(await boxes()).toEqual(atEnd)
      }
      // A browser window on that projector. The page redraws some frames after the change.
      await page.setViewportSize({ width: 1_024, height: 650 })
      await expect.poll(() => flawsOf(page)).toEqual([])
    },
  )

  test('a projector shows the facts and the time axis of the playground', async () => {
    const page = await open('chapter=playground', PROJECTOR)
    await expect.poll(() => flawsOf(page)).toEqual([])
  })

  test('the audience interferes, a name stays text, and the URL replays the run', async () => {
    const NAME = '<b>&,"x</b>'
    const page = await open('chapter=playground&seed=9')
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
    await page.selectOption('#speed', '16')
    await page.locator('#loss').fill('0')
    await page.fill('#name', NAME)
    await click('Add')
    for (const name of ['Kill viola', 'Split the network', 'Heal the network', 'Restart viola', `Kill ${NAME}`])
      await click(name)
    await page.getByRole('button', { name: `Restart ${NAME}` }).waitFor()
    await click('Pause')
    expect(await page.locator('.name').last().textContent()).toBe(NAME)
    expect(await page.locator('#faults b, .diagram b').count()).toBe(0)
    expect(actsOf(page)).toEqual([
      'loss,0',
      `add,${NAME}`,
      'kill,viola',
      'split',
      'heal',
      'restart,viola',
      `kill,${NAME}`,
    ])
    await click('Replay')
    await page.getByRole('button', { name: `Restart ${NAME}` }).waitFor({ state: 'detached' })
    await page.getByRole('button', { name: `Restart ${NAME}` }).waitFor()
    expect(await page.textContent('#percent')).toBe('0 %')
  })

  const actsOf = (page: Page) =>
    new URLSearchParams(new URL(page.url()).hash).getAll('act').map(act => act.replace(/^\d+,/, ''))

  test('Space pauses after a click on a button, and presses a button that the keyboard has reached', async () => {
    const page = await open('chapter=playground')
    await page.getByRole('button', { name: 'Kill viola' }).click()
    await page.getByRole('button', { name: 'Restart viola' }).waitFor()
    await page.keyboard.press(' ')
    expect(await page.getAttribute('#play', 'aria-label')).toBe('Play')
    for (const key of ['Tab', 'Shift+Tab', ' ']) await page.keyboard.press(key)
    await expect.poll(() => actsOf(page)).toEqual(['kill,viola', 'restart,viola'])
  })

  test('the keys of the chapters work after the choice of a speed or a seed', async () => {
    const page = await open('chapter=playground', { reducedMotion: 'reduce' })
    await page.focus('#speed')
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('1')
    await expect.poll(() => page.url()).toBe(`${url}#chapter=nacks&seed=1`)
    expect(await page.inputValue('#speed')).toBe('2')
    await page.fill('#seed', '')
    await page.keyboard.type('42\n')
    await page.waitForSelector('nav a[href$="seed=42"]')
    await page.keyboard.press('3')
    await expect.poll(() => page.url()).toBe(`${url}#chapter=flush&seed=42`)
    expect(await page.inputValue('#seed')).toBe('42')
  })

  test('a double click acts once, and members that are added in quick succession get different names', async () => {
    const page = await open('chapter=playground')
    await page.dblclick('#join')
    await expect.poll(() => page.locator('#members button').count()).toBe(6)
    await page.dblclick('#split', { delay: 100 })
    await page.evaluate(() => {
      for (let i = 0; i < 2; i++) document.getElementById('join')!.click()
    })
    await expect.poll(() => page.locator('#members button').count()).toBe(8)
    expect(actsOf(page).map(act => act.split(',')[0])).toEqual(['add', 'split', 'add', 'add'])
  })

  test.each(casesInCi(['restart', 'commit'], [1]))('a phone follows the playback of %s', async chapter => {
    const page = await open(`chapter=${chapter}&seed=42`, { viewport: { width: 390, height: 664 } })
    const isInSight = (row: Locator) =>
      row.evaluate(node => {
        const { top, bottom } = node.getBoundingClientRect()
        return top > -1 && bottom <= document.querySelector('footer')!.getBoundingClientRect().top
      })
    const rows = page.locator('.panel').first().locator('.diagram')
    await page.selectOption('#speed', '0.25')
    await expect.poll(() => isInSight(rows.first())).toBe(true)
    await page.selectOption('#speed', '4')
    await page.waitForSelector('#play[aria-label=Play]')
    await expect.poll(() => isInSight(rows.last())).toBe(true)
    await page.click('#replay')
    await expect.poll(() => isInSight(rows.first())).toBe(true)
  })

  test('the playground draws what the trace of the URL’s run has', async () => {
    const acts = [
      { atMs: 0, verb: 'loss', value: '30' },
      { atMs: 60, verb: 'kill', value: 'cello' },
      { atMs: 200, verb: 'loss', value: '0' },
      ...['violin', 'viola', 'flute', 'oboe'].map(value => ({ atMs: 700, verb: 'kill', value }) as const),
    ] as const
    const { facts } = await observePlayground(4, 5, acts, 720)
    expect([facts.losses, facts.nacks, Object.keys(facts.views).length]).not.toContain(0)
    const fragment = acts.map(({ atMs, verb, value }) => `act=${atMs},${verb},${value}`).join('&')
    // Wide enough for all of the run. Nothing happens after the last member is killed.
    const page = await open(`chapter=playground&seed=4&${fragment}`, { viewport: { width: 6_400, height: 700 } })
    await page.check('#status')
    await page.selectOption('#speed', '16')
    await page.waitForFunction(() => {
      const isOver = Number.parseFloat(document.getElementById('clock')!.textContent!) > 720
      if (isOver) document.getElementById('play')!.click()
      return isOver
    })
    expect(await drawnIn(page.locator('.panel'))).toEqual(facts)
  })

  test('explains a bad URL, and goes on without a bad act', async () => {
    const page = await open('chapter=coda')
    const shows = (problem: string) => expect.poll(() => page.textContent('#problem')).toContain(problem)
    await shows('there is no chapter named coda')
    expect(await page.isVisible('#loading')).toBe(false)
    await page.goto(`${url}#chapter=flush&seed=<i>`)
    await shows('the seed must be a whole number')
    await page.goto(`${url}#act=0,kill,<i>nobody`)
    await shows('there is no member named <i>nobody')
    await expect.poll(() => clockMs(page)).toBeGreaterThan(20)
    problems = problems.filter(text => !text.includes('400 (Bad Request)'))
  })

  /** Ten minutes show 30 simulated seconds. Outside the soak, they are fast-forwarded. */
  test('stays smooth, with bounded memory, for ten minutes with 16 members', {
    tags: 'soak',
    timeout: 1_200_000,
  }, async () => {
    const page = await open('members=16', {
      viewport: SOAK ? { width: 1_920, height: 1_080 } : { width: 1_024, height: 700 },
    })
    await page.evaluate(`{
      const next = requestAnimationFrame
      globalThis.drawn = 0
      globalThis.requestAnimationFrame = draw => next(ms => draw(${SOAK ? '(drawn++, ms)' : '1e6 + 250 * drawn++'}))
    }`)
    if (!SOAK) await page.selectOption('#speed', '16')
    const tools = await page.context().newCDPSession(page)
    await tools.send('Performance.enable', { timeDomain: 'threadTicks' })
    const measureAt = async (ms: number) => {
      await expect.poll(() => clockMs(page), { timeout: 1_000_000, interval: 250 }).toBeGreaterThan(ms)
      await tools.send('HeapProfiler.collectGarbage')
      const { metrics } = await tools.send('Performance.getMetrics')
      const of = (name: string) => metrics.find(metric => metric.name === name)!.value
      return {
        pageMiB: of('JSHeapUsedSize') / MIB,
        shapes: await page.locator('.panel *').count(),
        frames: await page.evaluate<number>('drawn'),
        cpuSeconds: of('TaskDuration'),
        seconds: performance.now() / 1_000,
      }
    }
    const [early, late] = [await measureAt(6_000), await measureAt(30_000)]
    const frames = late.frames - early.frames
    const cpuMsPerFrame = (1_000 * (late.cpuSeconds - early.cpuSeconds)) / frames
    if (SOAK) console.log({ early, late, cpuMsPerFrame, framesPerSecond: frames / (late.seconds - early.seconds) })
    expect(late.pageMiB - early.pageMiB).toBeLessThan(3)
    expect(late.shapes).toBeLessThan(3_000)
    // CPU time of the page's thread, which does not depend on the machine's load.
    if (SOAK) expect(cpuMsPerFrame).toBeLessThan(1_000 / 60)
  })
})
