// @module-tag slow

import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import { hasBrowser, launchBrowserIn } from '../../browser.js'
import { allShow, Sheet } from './sheet.js'
import { Whiteboard } from './whiteboard.js'

/** Laptops on a switch. Each has a browser, and runs the command with its default options. */
async function laptops(count: number) {
  const lan = Lan.of(count)
  onTestFinished(() => lan.remove())
  const each = lan.hosts.map(async host => {
    const browser = await launchBrowserIn(host)
    onTestFinished(() => browser.close())
    const start = (name: string) => Whiteboard.start(name, ['board'], host.launcher)
    const open = async (name: string) => {
      const member = await start(name)
      return { member, sheet: await Sheet.open(browser, member) }
    }
    return { start, open, cut: () => lan.cut(host), heal: () => lan.heal(host) }
  })
  return Promise.all(each)
}

describe.runIf(hasBrowser && whyNoNamespaces() === undefined)('on hosts with browsers (root only)', () => {
  test('a second member on one host returns to its port, and gets the stroke that its tab has kept', async () => {
    const [laptop] = await laptops(1)
    const [ann, ben] = [await laptop.open('ann'), await laptop.open('ben')]
    await ben.member.end('SIGKILL')
    await ben.sheet.says('Not connected')
    await ben.sheet.draw('a')
    expect((await laptop.start('ben')).url).toBe(ben.member.url)
    await allShow([ann.sheet, ben.sheet], 'a')
    expect([ann.member.port, ben.member.port]).toEqual(['7475', '7485'])
  })

  test('two drawings merge after a cut, and what either side has removed stays removed', async () => {
    const [first, second] = await laptops(2)
    const [{ sheet: ann }, { sheet: ben }] = [await first.open('ann'), await second.open('ben')]
    await ann.draw('a')
    await ben.draw('bc')
    await allShow([ann, ben], 'abc')
    second.cut()
    await ann.draw('d')
    await ben.undo()
    await ben.draw('e')
    await ann.shows('abcd')
    await ben.shows('abe')
    second.heal()
    await allShow([ann, ben], 'abde')

    second.cut()
    await ann.draw('f')
    await ben.clear()
    await ben.draw('g')
    await ann.shows('abdef')
    await ben.shows('g')
    second.heal()
    await allShow([ann, ben], 'fg')
  })

  test('a stroke that a tab has undone stays undone, although its member restarts during a cut', {
    tags: 'soak',
  }, async () => {
    const [first, second] = await laptops(2)
    const [{ sheet: ann }, { sheet: ben, member }] = [await first.open('ann'), await second.open('ben')]
    await ben.draw('ab')
    await allShow([ann, ben], 'ab')
    second.cut()
    await member.end('SIGKILL')
    await ben.undo()
    await ben.draw('c')
    await second.start('ben')
    await ben.shows('c')
    await ben.page.reload()
    second.heal()
    await allShow([ann, ben], 'ac')
  })
})
