// @module-tag slow

import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { SeatedWorld, votersIn } from '../setup/logged-world.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { buildRelease, hasRelease, V0_2 } from './release.js'

test.runIf(hasRelease(V0_2))('a member of 0.2 switches seats off, and they return when it has left', async () => {
  const { openGroup } = await loadRelease(buildRelease(V0_2))
  const world = new SeatedWorld()
  const [a, b, c] = await world.found()
  await world.write(a, 'one')
  const options = { name: 'old', packetBytes: 512, log: { dir: 'log' }, waiting() {} }
  const old = await world.until(world.launch('old', 'orders', options, openGroup))
  const texts: string[] = []
  old.on('message', message => texts.push(message.text()))
  await world.write(b, 'two')
  await world.run(500)
  expect([votersIn(a), texts]).toEqual([
    ['a', 'b', 'c', 'old'],
    ['one', 'two'],
  ])
  await world.until(old.leave())
  await world.run(1_000)
  await world.until(c.group.leave())
  await world.write(a, 'three')
  world.cutPower('a', 'b')
  expect((await world.restart('b', 'c'))[1].texts).toEqual(['one', 'two', 'three'])
})

test.runIf(hasRelease(V0_2))('0.2 opens a log of this release until it has had seats', async () => {
  const [current, older] = [await import('tutti'), await import(`${buildRelease(V0_2)}/dist/src/index.js`)]
  const options = { ...loopback(), name: 'a', log: { dir: temporaryDirectory() } }
  const visit = async ({ join }: typeof current, more = {}) => {
    const group = await join('formats', { ...options, ...more })
    await group.send('one', { durable: true })
    await group.leave()
  }
  await visit(current)
  await visit(older)
  await visit(current, { servers: 1 })
  await expect(visit(older)).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
  await visit(current)
})
