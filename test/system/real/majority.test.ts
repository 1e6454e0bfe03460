// @module-tag slow

import { onTestFinished, test } from 'vitest'
import { Deployment } from './deployment.js'

test('kill -9 of the sequencer, and then of all, loses no write while a server lags', async () => {
  const deployment = new Deployment()
  onTestFinished(() => deployment.remove())
  // Longer than a poll waits, so only a majority can confirm the writes beside a frozen server.
  const options = { servers: 3, confirm: 'majority', failureTimeoutMs: 60_000 } as const
  await deployment.start('abc', options)
  await deployment.expectWhole('abc')

  const [sequencer, next, laggard] = (await deployment.ask('a', 'ranks'))!
  deployment.freeze(laggard)
  await deployment.expectWrites(100)
  await deployment.crash(sequencer)
  deployment.thaw(laggard)
  await deployment.expectWhole([next, laggard].sort().join(''))

  await deployment.start(sequencer, options)
  await deployment.expectWhole('abc')
  deployment.freeze(laggard)
  await deployment.expectWrites(100)
  await deployment.crash('abc')
  await deployment.start(laggard + sequencer, options)
  await deployment.expectWhole([laggard, sequencer].sort().join(''))
})
