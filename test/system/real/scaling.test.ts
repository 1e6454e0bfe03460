// @module-tag slow

import { expect, onTestFinished, test } from 'vitest'
import { Deployment } from './deployment.js'

test('servers are added, replaced, removed and retuned under writes', async () => {
  const deployment = new Deployment()
  onTestFinished(() => deployment.remove())
  // Longer than a poll waits, so the exclusion at the end needs the new value.
  const failureTimeoutMs = 60_000
  await deployment.start('abc', { servers: 3, failureTimeoutMs })
  await deployment.ask('a', 'lock')

  await deployment.stop('c')
  await deployment.expectWhole('ab')
  await deployment.stall('b', 2_000)
  await deployment.start('c', { servers: 3, failureTimeoutMs })

  await deployment.start('de', { servers: 5, failureTimeoutMs })
  await deployment.expectWhole('abcde')

  // The group has room for one server beyond its number.
  for (const [added, retired] of ['fa', 'gb', 'hc']) {
    await deployment.start(added, { servers: 3, failureTimeoutMs })
    await deployment.ask(added, 'lock')
    await deployment.stop(retired)
  }
  await deployment.stop('de')
  await deployment.expectWhole('fgh')

  await deployment.roll('g', { servers: 1, failureTimeoutMs })
  await deployment.ask('g', 'lock')
  await deployment.stop('fh')
  await deployment.expectWhole('g')

  await deployment.start('fh', { servers: 3, failureTimeoutMs })
  await deployment.roll('fhg', { servers: 3, failureTimeoutMs: 2_000 })
  expect(deployment.lostLocks).toEqual([])
  deployment.freeze('f')
  await deployment.expectWhole('gh')
})
