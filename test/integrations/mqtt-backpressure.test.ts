import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Backpressure } from '../../src/integrations/mqtt/backpressure.js'

const MIB = 2 ** 20

/** A connection that is read as aedes reads it. */
function clientOf(backpressure: Backpressure) {
  const client = { conn: new PassThrough({ encoding: 'utf8' }), closed: false }
  let read = ''
  client.conn.on('readable', () => {
    read += client.conn.read() ?? ''
  })
  return {
    conn: client.conn,
    /** Returns a function that delivers the message. */
    publish(bytes: number) {
      const sent = Promise.withResolvers<void>()
      backpressure.add(sent.promise, bytes, client)
      return sent.resolve
    },
    /** Returns all that the broker has read so far. */
    async write(text: string) {
      await nextTurn()
      client.conn.write(text)
      await nextTurn()
      return read
    },
  }
}

test('a quiet client is read again once its own message is delivered, although busy ones keep the backlog high', async () => {
  const backpressure = new Backpressure()
  const [busy, quiet] = [clientOf(backpressure), clientOf(backpressure)]
  busy.publish(17 * MIB)
  const deliver = quiet.publish(10)
  expect(await quiet.write('ping')).toBe('')
  deliver()
  expect([await quiet.write('!'), await busy.write('more')]).toEqual(['ping!', ''])
})

test('a client stays unread until the last of its messages is delivered', async () => {
  const busy = clientOf(new Backpressure())
  const deliverFirst = busy.publish(17 * MIB)
  const deliverSecond = busy.publish(MIB)
  deliverFirst()
  expect(await busy.write('a')).toBe('')
  deliverSecond()
  expect(await busy.write('b')).toBe('ab')
})

test('a `data` listener takes no bytes away from a suspended client', async () => {
  const busy = clientOf(new Backpressure())
  let counted = 0
  busy.conn.on('data', ({ length }) => (counted += length))
  const deliver = busy.publish(17 * MIB)
  expect(await busy.write('a')).toBe('')
  deliver()
  expect([await busy.write('b'), counted]).toEqual(['ab', 2])
})
