import { inspect } from 'node:util'
import { type Batch, type Message, TuttiError } from 'tutti'
import { expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { warningsOf } from '../warnings/warnings.js'

/** Printed objects, parsed messages, and the texts of errors and warnings. */

test('groups, views, batches and messages are printed with their main properties', async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const messages: Message[] = []
  const batches: string[] = []
  b.on('message', message => messages.push(message))
  b.on('batch', (batch: Batch) => batches.push(inspect(batch)))
  await a.send('hello', { order: 'total' })
  await a.send(new Uint8Array([0xff, 1]), { order: 'total' })
  await sim.run(50)
  expect(inspect(a)).toMatch(
    /^Group \{\s+name: 'orders',\s+self: 'a',\s+view: View \{.* id: 2,\s+members: \[ 'a', 'b' \]/s,
  )
  expect(inspect(messages[0])).toMatch(/^Message \{.*from: 'a'.*index: 1.*text: 'hello'/s)
  expect(inspect(messages[1])).toMatch(/^Message \{.*data: <Buffer ff 01>/s)
  expect(inspect({ deep: { in: { here: messages } } }, { depth: 2 })).toContain('[Array]')
  expect(batches.join()).toMatch(/^Batch \{\s+length: \d.*Delivery \{\s*from: 'a'/s)
})

test('a message can be parsed as JSON', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a'])
  const read: unknown[] = []
  a.on('message', message => read.push(message.json<{ id: number }>().id))
  await a.send(JSON.stringify({ id: 7 }))
  await sim.run(50)
  expect(read).toEqual([7])
})

test('an aborted call rejects with an AbortError, as in Node.js itself', async () => {
  const [a] = await membersOf(newWorld(), ['a'])
  const sending = a.send('no', { signal: AbortSignal.abort() })
  await expect(sending).rejects.toBeInstanceOf(TuttiError)
  await expect(sending).rejects.toMatchObject({ name: 'AbortError', code: 'ERR_TUTTI_ABORTED' })
})

test('the error event quotes the error that a listener threw', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a'])
  const errors: Error[] = []
  a.on('error', error => errors.push(error))
  a.once('message', () => {
    throw new RangeError('no such account')
  })
  a.once('told', async () => Promise.reject('too late'))
  await a.send('x')
  await a.tell('a', 'x')
  await sim.run(50)
  expect(errors.map(({ message }) => message)).toEqual([
    'a listener of the group threw: no such account',
    "a listener of the group threw: 'too late'",
  ])
})

test('a program that listens only for views does not block senders, and receives one warning', {
  tags: 'slow',
}, async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  listen(a)
  const views: number[] = []
  b.on('view', view => views.push(view.id))
  let sent = 0
  const sending = async () => {
    for (; sent < 500; sent++) await a.send('x'.repeat(400))
  }
  const all = sending()
  await sim.run(900)
  expect([sent < 500, await warningsOf('TUTTI_MESSAGES_DROPPED')]).toEqual([true, []])
  await sim.until(all)
  expect(await warningsOf('TUTTI_MESSAGES_DROPPED')).toHaveLength(1)
  expect(views).toEqual([2])
})

test('messages wait a second for a listener that is added after the view listener', async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const read: string[] = []
  b.on('view', view => read.push(`view ${view.id}`))
  await a.send('early')
  await sim.run(900)
  b.on('message', message => read.push(message.text()))
  await sim.run(1_000)
  expect(read).toEqual(['view 2', 'early'])
})
