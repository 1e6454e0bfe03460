import { expect, test } from 'vitest'
import { SendQueue } from '../../src/runtime/send-queue.js'
import { FIFO } from '../../src/wire/order.js'

test('a send in parts resolves with its own end, though a later offer is in parts too', async () => {
  const queue = new SendQueue(
    () => 'pending',
    (send, progress) => {
      const sent = { lineage: 'x', view: progress!.view }
      send.resolve(sent)
      return sent
    },
    10,
    messageClass => messageClass,
  )
  const sent = queue.send(new Uint8Array(1), FIFO, undefined)
  queue.onPartialOffer()
  for (const view of [1, 2]) queue.onPacked({ lineage: 'x', view, takenUpTo: 0, stable: 0 })
  expect(await sent).toEqual({ lineage: 'x', view: 1 })
})
