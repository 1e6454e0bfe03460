// @module-tag slow

import { join } from 'tutti'
import { expect, test } from 'vitest'
import { loopback } from '../compat/loopback.js'

// Real timers inherit the async context of the handler that starts them; simulated ones do not.
test('a call from a listener is not nested, even if a running handler has caused the event', async () => {
  const group = await join(`calls-${process.pid}`, loopback())
  const pause = () => new Promise(resolve => setTimeout(resolve, 20))
  const inner = new Promise(resolve =>
    group.on('message', () => resolve(group.call('inner', { electorateMin: 1 }).then(reply => reply.text()))),
  )
  await group.answer(async request => {
    await pause()
    if (request.text() === 'outer') await group.send('hello')
    await pause()
    return request.data
  })
  await group.call('outer', { electorateMin: 1 })
  expect(await inner).toBe('inner')
  await group.leave()
})
