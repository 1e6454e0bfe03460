import { text } from 'node:stream/consumers'
import type { Channel, Group, GroupState, Order } from 'tutti'
import { expect, test } from 'vitest'
import { newWorld, SMALL_WINDOW } from '../setup/world.js'

/** A state that depends on the order of all messages. */
class Bids implements GroupState {
  all = ''
  snapshot = () => this.all
  async restore(chunks: AsyncIterable<Uint8Array>) {
    this.all = await text(chunks)
  }
  follow(group: Group): Group {
    return group.on('message', message => (this.all += message.text().trim()))
  }
}

function ordersAt(source: Group | Channel): Order[] {
  const orders: Order[] = []
  ;(source as Group).on('message', ({ order }) => orders.push(order))
  return orders
}

test('the states are equal, although a member without one sends too', async () => {
  const world = newWorld()
  const [atA, atB] = [new Bids(), new Bids()]
  const groups = [
    atA.follow(await world.until(world.member('a', { state: atA }))),
    atB.follow(await world.until(world.member('b', { state: atB }))),
    (await world.until(world.member('client', { voter: false }))).on('message', () => {}),
  ]
  const orders = ordersAt(groups[0])
  for (const group of groups) {
    void group.send('s')
    group.offer(group.self.name)
    void group.send('!', { safe: true })
  }
  await world.run(500)
  expect(orders).toEqual(Array(9).fill('total'))
  expect(atB.all).toBe(atA.all)
  expect(world.check()).toEqual([])
})

test('a message that waits for the window until members with a state have joined is in total order', async () => {
  const world = newWorld()
  const feed = await world.until(world.member('feed', { receive: false, limits: SMALL_WINDOW }))
  const slow = await world.until(world.member('slow'))
  const sends = Array.from({ length: 200 }, (_, i) => feed.send(`${i},`.padEnd(300)))
  const atA = new Bids()
  const orders = ordersAt(atA.follow(await world.until(world.member('a', { state: atA }))))
  const received: number[] = []
  slow.on('message', message => received.push(Number.parseInt(message.text(), 10)))
  await world.until(Promise.all(sends))
  await world.run(500)
  expect(new Set(orders)).toEqual(new Set(['total']))
  expect(received).toEqual(sends.map((_, i) => i))
})

test('total order stays the default after the last state has left, and on channels', async () => {
  const world = newWorld()
  const sender = await world.until(world.member('sender'))
  const [orders, ofChannel] = [ordersAt(sender), ordersAt(sender.channel('news'))]
  await world.until(sender.send('before'))
  const atA = new Bids()
  const a = atA.follow(await world.until(world.member('a', { state: atA })))
  await world.until(Promise.all([sender.send('meanwhile'), sender.channel('news').send('meanwhile')]))
  await world.until(a.leave())
  await world.until(sender.send('after'))
  await world.run(500)
  expect([orders, ofChannel]).toEqual([['fifo', 'total', 'total'], ['total']])
})

test('an order that the member or the message states applies', async () => {
  const world = newWorld()
  const a = await world.until(world.member('a', { state: new Bids() }))
  const b = await world.until(world.member('b', { state: new Bids(), order: 'causal' }))
  const orders = ordersAt(a)
  ordersAt(b)
  for (const send of [() => a.send('1', { order: 'fifo' }), () => b.send('2')]) {
    await world.until(send())
    await world.run(100)
  }
  expect(orders).toEqual(['fifo', 'causal'])
})
