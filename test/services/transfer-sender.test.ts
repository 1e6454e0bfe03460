import { expect, test } from 'vitest'
import { TuttiError } from '../../src/base/errors.js'
import { type ChunkSource, chunksOf } from '../../src/services/chunks.js'
import { type TransferFormat, TransferSender } from '../../src/services/transfer-sender.js'

const FORMAT: TransferFormat = {
  part: part => Buffer.from(`>${part}`),
  end: () => Buffer.from('end'),
  failure: why => Buffer.from(`!${why}`),
}

function senderInto(steps: string[], failure?: Error): TransferSender {
  const tell = async (_to: string, message: Uint8Array): Promise<void> => {
    steps.push(`${message}`)
    if (failure !== undefined) throw failure
  }
  return new TransferSender({ payloadBytesMax: 5, tell }, 'joiner', FORMAT)
}

async function transcript(source: ChunkSource, failure?: Error): Promise<unknown[]> {
  const steps: string[] = []
  const sender = senderInto(steps, failure)
  const chunks = chunksOf(source, { nextTurn: async () => void steps.push('turn') }, sender.partBytes())
  const result = await sender.sendAll(chunks).catch(error => error)
  return [...steps, result]
}

test('chunks fit the limit, and the event loop runs after each part', async () => {
  expect(await transcript(['abcd', '', 'e'])).toEqual(['>abc', '>d', 'turn', 'turn', '>e', 'turn', 'end', true])
})

test('a failed stream has no end marker, and only a departure is no error', async () => {
  const overflow = new TuttiError('ERR_TUTTI_OVERFLOW', 'full')
  expect(await transcript('abcd', overflow)).toEqual(['>abc', overflow])
  expect(await transcript('abcd', new TuttiError('ERR_TUTTI_NOT_MEMBER', 'gone'))).toEqual(['>abc', false])
  expect(await transcript(['a', 7 as never])).toEqual(['>a', 'turn', expect.any(TypeError)])
})

test('the reason of a failure is cut to the bytes that fit', async () => {
  const steps: string[] = []
  for (const why of ['no', 'full'.repeat(100_000), 'äöü', '磁盘已满']) await senderInto(steps).fail(new Error(why))
  expect(steps).toEqual(['!no', '!full', '!äö', '!磁'])
})
