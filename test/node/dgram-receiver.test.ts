import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { DgramReceiver } from '../../src/node/sockets/dgram-receiver.js'
import { LENGTH_AT } from '../../src/wire/header.js'

const [A, B] = [1, 2].map(port => ({ address: '127.0.0.1', port }))

function packet(length: number, claimed = length): Buffer {
  const bytes = Buffer.alloc(length, 7)
  bytes.writeUInt16BE(claimed, LENGTH_AT)
  return bytes
}

function setUp() {
  const got: Uint8Array[] = []
  const receiver = new DgramReceiver(1_400, bytes => got.push(bytes))
  const read = (count: number): void => {
    for (let i = 0; i < count; i++) receiver.onMessage(packet(1_400), A)
  }
  return { got, receiver, read }
}

test('only whole, full packets of one sender become a train, and all keep their order', async () => {
  const { got, receiver, read } = setUp()
  read(3)
  receiver.onMessage(packet(1_400), B)
  receiver.onMessage(packet(1_400, 2_800), B)
  read(2)
  receiver.onMessage(Buffer.alloc(3), A)
  read(47)
  await nextTurn()
  expect(got.map(({ length }) => length)).toEqual([4_200, 1_400, 1_400, 2_800, 3, 46 * 1_400, 1_400])
})

test('a long datagram is copied, and freed at once', () => {
  const { got, receiver } = setUp()
  const train = packet(28_000, 1_400)
  receiver.onMessage(train, A)
  expect([train.length, packet(28_000, 1_400).equals(got[0])]).toEqual([0, true])
})

test('a socket has a backlog until a turn reads less than libuv allows', async () => {
  const { receiver, read } = setUp()
  read(32)
  await nextTurn()
  expect(receiver.hasBacklog).toBe(true)
  read(31)
  await nextTurn()
  expect([receiver.hasBacklog, receiver.backlogMs]).toEqual([false, 0])
})

test.each([
  [2, 3],
  [100, 8],
])('behind %i turns of trains, a heartbeat waits for %i turns', async (fullTurns, expected) => {
  const { receiver, read } = setUp()
  const pass = vi.fn()
  receiver.onMessage(packet(2_800, 1_400), A)
  receiver.afterTrains(pass)
  let turns = 0
  for (; pass.mock.calls.length === 0; await nextTurn()) if (turns++ < fullTurns) read(32)
  expect(turns).toBe(expected)
})
