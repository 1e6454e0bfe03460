import { promiseHooks } from 'node:v8'
import { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import type { SendOutcome } from '../../src/runtime/send-outcome.js'
import { SendQueue } from '../../src/runtime/send-queue.js'
import { MESSAGE } from '../../src/runtime/traffic.js'
import { DurableSends } from '../../src/services/durable-sends.js'
import { FIFO } from '../../src/wire/order.js'
import { membersOf, newWorld } from '../setup/world.js'

const DATA = new Uint8Array(1)
const SENT = { lineage: 'x', view: 1 }

const microtasks = () => new Promise(resolve => process.nextTick(() => process.nextTick(resolve)))

/** An outcome that writes to `log`. */
const noting = (log: string[], name: string): SendOutcome => ({
  resolve: () => void log.push(name),
  reject: error => void log.push(`${name} ${(error as { code: string }).code}`),
})

/** A queue with a closed window, in which two sends can wait. */
function closedQueue() {
  let isOpen = false
  const queue = new SendQueue(
    () => (isOpen ? 'taken' : 'refused'),
    send => {
      send.resolve(SENT)
      return SENT
    },
    2,
    messageClass => messageClass,
  )
  const open = (): void => {
    isOpen = true
    queue.pump()
  }
  return { queue, open }
}

describe('a send queue', () => {
  test('calls no outcome before the caller or the turn has ended', async () => {
    const { queue, open } = closedQueue()
    const log: string[] = []
    for (const name of 'abc') queue.enqueue(DATA, FIFO, undefined, MESSAGE, 0, noting(log, name))
    open()
    expect(log).toEqual([])
    await microtasks()
    expect(log).toEqual(['c ERR_TUTTI_OVERFLOW', 'a', 'b'])
  })

  test('does not let a send that finds the window open overtake one that has just left the queue', async () => {
    const { queue, open } = closedQueue()
    const log: string[] = []
    const send = async (name: string) => {
      await queue.send(DATA, FIFO, undefined)
      log.push(name)
    }
    const first = send('first')
    open()
    await Promise.all([first, send('second')])
    expect(log).toEqual(['first', 'second'])
    expect(queue.send(DATA, FIFO, undefined)).toBe(SENT)
  })
})

describe('durable sends', () => {
  function durableSends() {
    const confirmations: PromiseWithResolvers<void>[] = []
    const sends = new DurableSends(undefined as never, () => {
      confirmations.push(Promise.withResolvers())
      return confirmations.at(-1)!.promise
    })
    return { sends, confirmations, log: [] as string[] }
  }

  test('that become safe together share a confirmation, which does not count for later ones', async () => {
    const { sends, confirmations, log } = durableSends()
    for (const round of ['ab', 'cd']) {
      for (const name of round) sends.add(noting(log, name)).resolve(SENT)
      await microtasks()
    }
    expect([confirmations.length, log]).toEqual([2, []])
    confirmations[0].resolve()
    await microtasks()
    expect([log, sends.isEmpty]).toEqual([['a', 'b'], false])
    confirmations[1].reject({ code: 'lost' })
    await microtasks()
    expect([log, sends.isEmpty]).toEqual([['a', 'b', 'c lost', 'd lost'], true])
  })

  test('call an aborted outcome once, but count its message until it is durable', async () => {
    const { sends, confirmations, log } = durableSends()
    const controller = new AbortController()
    const send = sends.add(noting(log, 'a'))
    send.endOnAbort(controller.signal)
    send.resolve(SENT)
    controller.abort()
    await microtasks()
    expect([log, sends.isEmpty]).toEqual([['a ERR_TUTTI_ABORTED'], false])
    confirmations[0].resolve()
    await microtasks()
    expect([log, sends.isEmpty]).toEqual([['a ERR_TUTTI_ABORTED'], true])
  })
})

test('a safe send resolves after a waiting loop has got its message', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a', 'b'])
  const texts: string[] = []
  const read = async () => {
    for await (const event of a) if (event.type === 'message') texts.push(event.text())
  }
  void read()
  await sim.run(100)
  expect(await sim.until(a.send('hello', { safe: true }).then(() => [...texts]))).toEqual(['hello'])
})

test('retained and other messages of one round resolve in the order of the calls', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a', 'b'])
  const bus = new TopicBus(a)
  await sim.until(bus.publish('open', 0, { retain: true }))
  const resolved: number[] = []
  const calls = [false, true, false, true, false].map((retain, i) =>
    bus.publish(`x.${i}`, i, { retain }).then(() => resolved.push(i)),
  )
  await sim.until(Promise.all(calls))
  expect(resolved).toEqual([0, 1, 2, 3, 4])
})

/** Each opens a way to make a durable call. */
const CALLS = {
  async send(group: Group) {
    // The simulator's recorder wraps the method of the object in a further promise.
    return () => Group.prototype.send.call(group, 'x')
  },
  async publish(group: Group) {
    const bus = new TopicBus(group)
    return () => bus.publish('x', 1)
  },
  async write(group: Group) {
    const counter = await Group.prototype.replicate.call(group, 'counter', { initial: () => 0, apply: () => 1 })
    return () => counter.send(1)
  },
}

test.each(['send', 'publish', 'write'] as const)('a durable %s costs one promise', async kind => {
  const world = newWorld()
  const group = await world.member('a', { servers: 1, log: { dir: 'log' } })
  group.on('message', () => {})
  const call = await world.until<() => Promise<unknown>>(CALLS[kind](group))
  let promises = 0
  const stop = promiseHooks.onInit(() => promises++)
  try {
    await world.until(Array.from({ length: 1_000 }, call).at(-1)!)
  } finally {
    stop()
  }
  // The rounds and the simulator need some too.
  expect(Math.floor(promises / 1_000)).toBe(1)
})
