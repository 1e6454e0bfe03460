import { expect, test } from 'vitest'
import { EventQueue } from '../../src/runtime/event-queue.js'

/** An open queue with a listener, which notes the lineage of each 'merged' event. */
function start() {
  const heard: string[] = []
  const queue = new EventQueue(
    { emit: ({ lineage }) => heard.push(lineage), onBehind() {}, onReader() {}, after() {} },
    'warn',
  )
  const push = (lineage: string): void => {
    queue.push([{ type: 'merged', lineage, won: true }])
    queue.flush()
  }
  queue.begin()
  queue.onListenerAdded('merged')
  return { queue, heard, push }
}

test('a pause holds the events back, and counts as a busy reader', () => {
  const { queue, heard, push } = start()
  const resume = queue.pause()
  push('a')
  expect([heard, queue.isReaderBusy, queue.loop]).toEqual([[], true, undefined])
  resume()
  expect([heard, queue.isReaderBusy]).toEqual([['a'], false])
})

test('a loop cannot begin during a pause', async () => {
  const { queue } = start()
  queue.pause()
  await expect(queue.iterate().next()).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})

test('a pause that begins and ends during a loop does not give its events to the listeners', async () => {
  const { queue, heard, push } = start()
  const loop = queue.iterate()
  const first = loop.next()
  queue.pause()()
  push('a')
  expect(heard).toEqual([])
  expect((await first).value).toMatchObject({ lineage: 'a' })
  await loop.return()
  push('b')
  expect(heard).toEqual(['b'])
})

test('the application may close a queue twice, and a loop over it then ends', async () => {
  const { queue, push } = start()
  queue.close()
  queue.close()
  push('a')
  expect(await queue.iterate().next()).toEqual({ done: true, value: undefined })
})

test('a transition that the states lack throws', () => {
  const { queue } = start()
  expect(() => queue.begin()).toThrow('an event queue that is open is never open next')
  const resume = queue.pause()
  expect(() => queue.pause()).toThrow('never passes from pause to pause')
  resume()
  expect(resume).toThrow('never passes from listeners to listeners')
})
