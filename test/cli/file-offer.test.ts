import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { GroupReadStream, JoinOptions } from 'tutti'
import { expect, test } from 'vitest'
import { Offer } from '../../src/cli/files/offer.js'
import { RECEIVER, SENDER, TICK_MS } from '../../src/cli/files/roles.js'
import { newWorld, SMALL_WINDOW } from '../setup/world.js'

const SIZE = 40_000

/** Alice offers a file, with a timeout of one second. Bob runs `tutti receive`, and has that file. */
async function offerTo(carolOptions: JoinOptions, size = SIZE, options: JoinOptions = {}) {
  const world = newWorld()
  const common = { packetBytes: 512, limits: SMALL_WINDOW, failureTimeoutMs: 1_000, ...options }
  const bob = await world.member('bob', { ...common, meta: RECEIVER })
  const carol = await world.member('carol', { ...common, ...carolOptions })
  const alice = await world.member('alice', { ...common, meta: SENDER, voter: false })
  bob.on('stream', stream => stream.resume())
  const arrival = new Promise<GroupReadStream>(resolve => carol.on('stream', resolve))
  const stream = alice.createWriteStream({})
  const offer = new Offer(alice, stream, [], 1_000)
  const sending = pipeline(offer.whileNeeded(Readable.from([Buffer.alloc(size)])), stream).catch(error => {
    if (!stream.isConcluded) throw error
  })
  offer.onAnswer(bob.self, false)
  const reader = (await world.until(arrival)).on('error', () => {})
  const waits: string[][] = []
  const tick = async () => {
    await world.run(TICK_MS)
    offer.onTick(names => waits.push(names))
  }
  /** Returns the bytes sent, and how the stream has ended for Carol. */
  const outcome = async (eachTick = () => {}) => {
    for (let i = 0; i < 500 && !stream.isConcluded; i++) await tick().then(eachTick)
    await world.until(sending)
    const { state, reason } = stream.receivers[1]
    return [stream.bytesWritten, reason ?? state]
  }
  return { offer, carol, reader, waits, tick, outcome }
}

test.each([
  [false, 0],
  [true, SIZE],
])('the last answer decides, however long it takes (needed: %s)', async (isNeeded, bytes) => {
  const { offer, carol, reader, waits, tick, outcome } = await offerTo({ meta: RECEIVER })
  for (let i = 0; i < 30; i++) await tick()
  expect(waits).toEqual([['carol']])
  offer.onAnswer(carol.self, isNeeded)
  reader.resume()
  expect(await outcome()).toEqual([bytes, 'done'])
})

test('a receiver that fails needs no bytes', async () => {
  const { reader, outcome } = await offerTo({ meta: RECEIVER })
  reader.destroy(new Error('no room'))
  expect(await outcome()).toEqual([0, 'no room'])
})

test('a program that does not read is dropped, and its stream fails', async () => {
  const { reader, outcome } = await offerTo({})
  expect(await outcome()).toEqual([SIZE, 'it has made no progress for 2 s'])
  expect(reader.errored).toMatchObject({ code: 'ERR_TUTTI_STREAM' })
})

test('a program that reads everything and never confirms is dropped', async () => {
  const { reader, outcome } = await offerTo({})
  void reader.resume().waitUntil(new Promise(() => {}))
  expect(await outcome()).toEqual([SIZE, 'it has made no progress for 2 s'])
})

test('a program that reads slowly gets every byte', { tags: 'slow' }, async () => {
  const { reader, outcome } = await offerTo({}, 300_000)
  let ticks = 0
  expect(await outcome(() => ++ticks % 9 === 0 && reader.read(reader.readableLength))).toEqual([300_000, 'done'])
})

test('a program is not blamed for a slow network', { tags: 'slow' }, async () => {
  const { reader, outcome } = await offerTo({}, 100_000, { bytesPerSecondMax: 10_000, limits: {} })
  reader.resume()
  expect(await outcome()).toEqual([100_000, 'done'])
})
